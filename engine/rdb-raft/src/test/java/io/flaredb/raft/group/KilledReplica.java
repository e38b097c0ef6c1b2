package io.flaredb.raft.group;

import io.flaredb.net.HostAndPort;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.HostRole;
import io.flaredb.raft.RaftOptions;
import io.flaredb.raft.testing.PutStateMachine;
import io.flaredb.raft.testing.TestCluster;
import io.flaredb.raft.testing.TestStore;
import java.nio.file.Path;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import org.awaitility.Awaitility;

/**
 * A child process that runs one replica, proposes writes and prints each acknowledgement. It runs
 * until it is killed or its standard output is closed.
 */
final class KilledReplica {
    private static final int IN_FLIGHT = 64;

    private KilledReplica() {}

    public static void main(String[] args) throws InterruptedException {
        long clusterId = Long.parseLong(args[1]);
        int first = Integer.parseInt(args[2]);
        RaftOptions options =
                new RaftOptions(clusterId, 1, TestCluster.FAST_ELECTIONS, 500, HostRole.STORE);
        try (TestStore store =
                new TestStore(
                        Path.of(args[0]), options, new ConcurrentHashMap<Long, HostAndPort>())) {
            JRaftGroup<Long> group = store.start(TestCluster.REGION, 1, TestCluster.members(1));
            Awaitility.await()
                    .atMost(TestCluster.DEADLINE)
                    .until(() -> group.state().role() == GroupState.Role.LEADER);
            System.out.println("term " + group.state().term());
            Semaphore permits = new Semaphore(IN_FLIGHT);
            for (int i = first; !System.out.checkError(); i++) {
                permits.acquire();
                int n = i;
                group.propose(PutStateMachine.put("k" + n, "v" + n))
                        .whenComplete((index, failure) -> {
                            if (failure == null) {
                                System.out.println("put " + n);
                            }
                            permits.release();
                        });
            }
        }
    }
}
