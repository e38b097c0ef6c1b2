package io.flaredb.cli.kv;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.client.CasResult;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.WriteOutcome;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class WriteOutcomeResolverTest {
    @Test
    void succeedsIfTheWriteWasApplied() {
        assertThatCode(() -> write(new WriteOutcome.Written())).doesNotThrowAnyException();
    }

    @Test
    void reportsAFencedWriteAsUnavailable() {
        assertThatThrownBy(() -> write(new WriteOutcome.NotApplied()))
                .isInstanceOf(UnavailableException.class)
                .hasMessage("the write was not applied and will not be applied: no leader");
    }

    @Test
    void namesTheRangesThatAPartialDeleteLeft() {
        KeyRange deleted = new KeyRange(Bytes.utf8("a"), Bytes.utf8("m"));
        KeyRange notDeleted = new KeyRange(Bytes.utf8("m"), Bytes.utf8("z"));
        WriteOutcome partial =
                new WriteOutcome.PartiallyDeleted(List.of(deleted), List.of(notDeleted));
        assertThatThrownBy(() -> write(partial))
                .isInstanceOfSatisfying(
                        CommandException.class,
                        e -> assertThat(e.exitCode()).isEqualTo(ExitCode.FAILED))
                .hasMessage(
                        "the range was deleted in 1 of 2 regions; [\"m\", \"z\") was not and will"
                                + " not be deleted: no leader");
    }

    @Test
    void returnsTheVersionOfAResolvedPut() {
        CasResult swapped = new CasResult.Swapped(7);
        CasResult result =
                WriteOutcomeResolver.swap(() -> {
                    throw unknown(new WriteOutcome.Swap(swapped));
                });
        assertThat(result).isEqualTo(swapped);
    }

    @Test
    void leavesTheOutcomeUnknownIfResolutionFails() {
        assertThatThrownBy(() ->
                        WriteOutcomeResolver.write(() -> {
                            throw new OutcomeUnknownException("timed out");
                        }))
                .isInstanceOf(OutcomeUnknownException.class);
    }

    private static void write(WriteOutcome outcome) {
        WriteOutcomeResolver.write(() -> {
            throw unknown(outcome);
        });
    }

    private static OutcomeUnknownException unknown(WriteOutcome outcome) {
        return new OutcomeUnknownException(
                "outcome unknown",
                new UnavailableException("no leader"),
                () -> CompletableFuture.completedFuture(outcome));
    }
}
