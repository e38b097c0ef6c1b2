package io.flaredb.raft.group;

import io.flaredb.raft.GroupState;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.StoreAddresses;
import io.flaredb.rpc.monitor.ServerCondition.Diagnosis;
import io.flaredb.runtime.TickExecutor;
import io.flaredb.storage.RegionId;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Transfers the leadership of a host's groups while its server is impaired, and aborts the
 * configuration changes that wait for a snapshot which their leader cannot send. Not thread-safe.
 */
final class LeaderEvictor {
    private static final Logger LOG = LoggerFactory.getLogger(LeaderEvictor.class);

    static final Duration INTERVAL = TickExecutor.TICK.multipliedBy(2);

    // A group rejects writes during each attempt, so the delay doubles up to the maximum.
    private static final long FIRST_DELAY_CHECKS = 5;
    private static final int MAX_DOUBLINGS = 4;

    private record Attempts(int count, long nextCheck) {}

    private final StoreAddresses addresses;
    private final Map<RegionId, Attempts> attempts = new HashMap<>();
    private long checks;

    LeaderEvictor(StoreAddresses addresses) {
        this.addresses = addresses;
    }

    /** Starts the transfers that are due. Call it every {@link #INTERVAL}. */
    void check(Diagnosis diagnosis, Collection<JRaftGroup<?>> groups) {
        checks++;
        for (JRaftGroup<?> group : groups) {
            // A change that waits for a snapshot would block all other changes of its group.
            boolean sendsNoSnapshots = !group.machine().differingStoreIds().isEmpty();
            group.setSilenced(sendsNoSnapshots && leadsItsOwnRemoval(group));
            if (sendsNoSnapshots) {
                group.additions().setSuspended(true);
            } else if (!diagnosis.unreachable()) {
                group.additions().setSuspended(false);
            }
        }
        if (!diagnosis.isImpaired()) {
            attempts.clear();
            return;
        }
        for (JRaftGroup<?> group : groups) {
            try {
                if (group.state().role() == GroupState.Role.LEADER) {
                    evict(group, diagnosis);
                }
            } catch (RuntimeException e) { // usually because it has just lost the leadership
                LOG.debug("cannot transfer the leadership of group {}", group.region(), e);
            }
        }
    }

    private static boolean leadsItsOwnRemoval(JRaftGroup<?> group) {
        try {
            return group.isElected() && !group.voters().contains(group.self());
        } catch (RaftFailure notLeader) {
            return false;
        }
    }

    private void evict(JRaftGroup<?> group, Diagnosis diagnosis) {
        Attempts earlier = attempts.getOrDefault(group.region(), new Attempts(0, 0));
        if (checks < earlier.nextCheck()) {
            return;
        }
        List<RaftPeer> followers = group.followersWithDiskSpace();
        if (diagnosis.unreachable() && followers.size() <= group.voters().size() / 2) {
            return; // A successor would need this server for its quorum.
        }
        List<RaftPeer> targets =
                followers.stream()
                        .filter(peer ->
                                !diagnosis
                                        .impairedPeers()
                                        .contains(String.valueOf(addresses.of(peer.storeId()))))
                        .toList();
        if (targets.isEmpty()) {
            return;
        }
        // A new peer cannot fetch its snapshot from an unreachable leader.
        if (diagnosis.unreachable()) {
            group.additions().setSuspended(true);
        }
        if (group.additions().isPending()) {
            return; // JRaft would reject the transfer.
        }
        attempts.put(
                group.region(),
                new Attempts(
                        earlier.count() + 1,
                        checks + (FIRST_DELAY_CHECKS << Math.min(earlier.count(), MAX_DOUBLINGS))));
        // Different groups, and the attempts of one group, choose different targets.
        int choice = Math.floorMod(group.region().value() - earlier.count(), targets.size());
        group.transferLeadership(targets.get(choice));
    }
}
