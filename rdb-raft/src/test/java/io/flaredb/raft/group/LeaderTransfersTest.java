package io.flaredb.raft.group;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.raft.RaftPeer;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** A leader that has asked another one to take over must not trust its lease any more. */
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

    @Test
    void countFromBeforeTheOtherIsAskedToTheEndOfTheTerm() {
        assertThat(transfers.wereAskedForIn(3)).isFalse();
        CompletableFuture<Void> transfer =
                transfers.begin(
                        OTHER,
                        3,
                        () -> {
                            assertThat(transfers.wereAskedForIn(3)).isTrue();
                            return null;
                        });
        transfers.see(ledBy(SELF, 3)); // it has given up waiting, but the other may be elected yet
        assertThat(transfer.exceptionNow()).isInstanceOf(RaftOutcomeUnknownException.class);
        assertThat(transfers.wereAskedForIn(3)).isTrue();
        assertThat(transfers.wereAskedForIn(4)).isFalse();
    }

    @Test
    void doNotCountIfNobodyWasAsked() {
        CompletableFuture<Void> refused =
                transfers.begin(OTHER, 3, () -> new GroupBusyException("members are changing"));
        assertThat(refused).isCompletedExceptionally();
        assertThat(transfers.wereAskedForIn(3)).isFalse();
    }

    @Test
    void areDoneWhenTheOtherLeads() {
        CompletableFuture<Void> transfer = transfers.begin(OTHER, 3, () -> null);
        transfers.see(new GroupState(GroupState.Role.FOLLOWER, null, 4));
        assertThat(transfer).isNotDone();
        transfers.see(ledBy(OTHER, 4));
        assertThat(transfer).isCompleted();
    }
}
