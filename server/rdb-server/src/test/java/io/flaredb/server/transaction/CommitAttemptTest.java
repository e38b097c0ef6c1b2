package io.flaredb.server.transaction;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.OutcomeUnknownException;
import org.junit.jupiter.api.Test;

class CommitAttemptTest {
    @Test
    void unknownOutcomeOfAPrepareIsNotReportedAsThatOfTheTransaction() {
        var prepare =
                new OutcomeUnknownException(
                        "the write was sent and may have happened: store 2 has not responded",
                        new IllegalStateException("store 2 has not responded"));

        assertThat(CommitAttempt.withoutEffect(prepare))
                .hasMessageContaining("store 2 has not responded")
                .hasMessageNotContaining("may have happened");
    }
}
