package io.flaredb.server.transaction;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.internal.spi.StoreNotWritableException;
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

    @Test
    void onlyAFullDiskIsReportedAsNotWritable() {
        var unsupported = new RequestRejectedException("store 2 does not support this operation");
        var full =
                new RequestRejectedException(
                        "store 2 rejects writes", new StoreNotWritableException("disk full"));

        assertThat(CommitAttempt.withoutEffect(unsupported))
                .hasMessageContaining("does not support this operation")
                .hasMessageNotContaining("not_writable");
        assertThat(CommitAttempt.withoutEffect(full)).hasMessageContaining("[not_writable]");
    }
}
