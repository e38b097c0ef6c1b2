package io.flaredb.server.expiry;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.lease.LeaseRecord;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** The grace period of leases after an outage, on two replicas that both form the quorum. */
@Execution(ExecutionMode.CONCURRENT) // the tests mostly wait for timeouts
class LeaseGraceTest {
    private static final long TTL_MILLIS = 10_000;
    private static final long ENDED = -1;

    @Test
    void leaseGetsOneMoreTtlAfterALongTimeWithoutAQuorum(@TempDir Path dir) {
        try (ExpiryFixture cluster = new ExpiryFixture(dir, 1, 2)) {
            cluster.transferTo(1);
            Command grant = new Command.GrantLease(1, TTL_MILLIS, 1, 1, "", false);
            Bytes lease = ((CommandResult.LeaseGranted) cluster.write(grant).join()).leaseId();
            cluster.awaitReplicas();
            long granted = deadline(cluster, lease);

            cluster.stop(2);
            // An uncommitted entry, so that only store 1 can win the election.
            var _ = cluster.peer(1).propose(new RaftCommand.Tick());
            ExpiryFixture.await(() -> !cluster.peer(1).isLeader());
            cluster.advanceOn(60_000, 1);
            cluster.start(2);
            cluster.campaign(1);

            ExpiryFixture.await(() -> deadline(cluster, lease) != granted);
            assertThat(deadline(cluster, lease)).isEqualTo(granted + 60_000);
            ExpiryFixture.await(() -> {
                cluster.advance(1_000);
                return deadline(cluster, lease) == ENDED;
            });
        }
    }

    @Test
    void leaseSurvivesADeadlineThatPassesBeforeTheLeaderDetectsTheOutage(@TempDir Path dir) {
        try (ExpiryFixture cluster = new ExpiryFixture(dir, 1, 2)) {
            cluster.transferTo(1);
            cluster.put(Bytes.utf8("first stamp of the term"), TTL_MILLIS);
            cluster.advance(1);
            Command grant = new Command.GrantLease(1, 1_000, 1, 1, "", false);
            Bytes lease = ((CommandResult.LeaseGranted) cluster.write(grant).join()).leaseId();
            cluster.awaitReplicas();
            long granted = deadline(cluster, lease);

            cluster.stop(2);
            // Store 1 still leads. Its proposals commit after the next election.
            var _ = cluster.peer(1).propose(new RaftCommand.Tick());
            cluster.advanceOn(1_001, 1);
            ExpiryFixture.await(() -> !cluster.peer(1).isLeader());
            cluster.start(2);
            cluster.campaign(1);

            ExpiryFixture.await(() -> deadline(cluster, lease) != granted);
            assertThat(deadline(cluster, lease)).isGreaterThan(granted);
        }
    }

    private static long deadline(ExpiryFixture cluster, Bytes lease) {
        Bytes stored = cluster.node(1).engine().getLease(lease);
        return stored == null ? ENDED : LeaseRecord.decode(stored).deadline().regionTimeMillis();
    }
}
