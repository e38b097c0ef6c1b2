package io.flaredb.raft.group;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.raft.RaftPeer;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Verifies the tracking of leadership transfers, which disable lease reads for the rest of the
 * term.
 */
class LeaderTransfersTest {
    private static final RaftPeer SELF = new RaftPeer(1, 1);
    private static final RaftPeer OTHER = new RaftPeer(2, 2);

    private final LeaderTransfers transfers = new LeaderTransfers(SELF);

    private static GroupState ledBy(RaftPeer leader, long term) {
        return new GroupState(
                leader.equals(SELF) ? GroupState.Role.LEADER : GroupState.Role.FOLLOWER,
                leader,
                term);
    }

    @ParameterizedTest
    @CsvSource({"1, 600, false", "1, 30, false", "1, 2, true", "200, 600, true"})
    void avoidsAFollowerThatHasJustStarted(int seconds, int otherSeconds, boolean isCandidate) {
        RaftPeer started = new RaftPeer(3, 3);

        List<RaftPeer> candidates =
                transfers.candidates(
                        List.of(SELF, OTHER, started),
                        store -> Duration.ofSeconds(store == 3 ? seconds : otherSeconds));

        assertThat(candidates).isEqualTo(isCandidate ? List.of(OTHER, started) : List.of(OTHER));
    }

    @Test
    void tracksTransferFromRequestUntilEndOfTerm() {
        assertThat(transfers.wasRequestedIn(3)).isFalse();
        CompletableFuture<Void> transfer =
                transfers.begin(
                        OTHER,
                        3,
                        () -> {
                            assertThat(transfers.wasRequestedIn(3)).isTrue();
                            return null;
                        });
        // The transfer timed out, but the target can still be elected.
        transfers.onStateChanged(ledBy(SELF, 3));
        assertThat(transfer.exceptionNow()).isInstanceOf(RaftOutcomeUnknownException.class);
        assertThat(transfers.wasRequestedIn(3)).isTrue();
        assertThat(transfers.wasRequestedIn(4)).isFalse();
    }

    @Test
    void ignoresRejectedTransfer() {
        CompletableFuture<Void> rejected =
                transfers.begin(
                        OTHER,
                        3,
                        () -> new GroupBusyException("a configuration change is in progress"));
        assertThat(rejected).isCompletedExceptionally();
        assertThat(transfers.wasRequestedIn(3)).isFalse();
    }

    @Test
    void completesWhenTargetBecomesLeader() {
        CompletableFuture<Void> transfer = transfers.begin(OTHER, 3, () -> null);
        transfers.onStateChanged(new GroupState(GroupState.Role.FOLLOWER, null, 4));
        assertThat(transfer).isNotDone();
        transfers.onStateChanged(ledBy(OTHER, 4));
        assertThat(transfer).isCompleted();
    }
}
