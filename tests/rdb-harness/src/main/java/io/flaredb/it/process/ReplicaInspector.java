package io.flaredb.it.process;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.admin.ConsistencyReport;
import io.flaredb.client.admin.ConsistencyReport.Computed;
import io.flaredb.client.admin.RegionInfo;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Collectors;
import org.awaitility.core.ConditionTimeoutException;

/** Looks up regions and their leaders, and checks that replicas are consistent. */
public final class ReplicaInspector {
    private ReplicaInspector() {}

    /** Returns the region that contains the key. */
    public static RegionInfo regionOf(FlareDb db, Bytes key) {
        return db.cluster().regions().stream()
                .filter(region -> region.range().contains(key))
                .findFirst()
                .orElseThrow();
    }

    /** Waits until the key's region has a leader and returns the leader's server index. */
    public static int leader(ReplicatedCluster cluster, FlareDb db, Bytes key) {
        OptionalLong leader =
                await("leader of " + key + " in " + cluster)
                        .atMost(FlareProcess.DEADLINE)
                        .until(() -> regionOf(db, key).leaderStoreId(), OptionalLong::isPresent);
        return cluster.server(leader.orElseThrow());
    }

    /**
     * Waits until every region has the given number of replicas, all reachable and consistent.
     *
     * @param cluster included in the failure message
     * @throws AssertionError immediately if two replicas differ, because divergence is permanent;
     *     or, with a {@link ConditionTimeoutException} as its cause, if the wait times out
     */
    public static void awaitConsistent(Object cluster, FlareDb db, int replicas) {
        AtomicReference<List<String>> last = new AtomicReference<>(List.of());
        try {
            await().atMost(FlareProcess.DEADLINE)
                    .pollInterval(Duration.ofMillis(200))
                    .until(() -> areConsistent(db, replicas, last));
        } catch (ConditionTimeoutException e) {
            throw new AssertionError(last.get() + " in " + cluster, e);
        }
    }

    /**
     * Returns whether every region has the given number of replicas, all reachable and consistent.
     *
     * @param last receives the check results, for use in failure messages
     * @throws AssertionError if two replicas differ
     */
    public static boolean areConsistent(
            FlareDb db, int replicas, AtomicReference<List<String>> last) {
        List<String> found = new ArrayList<>();
        boolean all = true;
        try {
            for (RegionInfo region : db.cluster().regions()) {
                ConsistencyReport check = db.cluster().checkRegion(region.id());
                found.add(check.toString());
                assertThat(contents(check)).as(check.toString()).hasSizeLessThan(2);
                all &= check.isConsistent() && check.replicas().size() == replicas;
            }
        } catch (FlareDbException e) {
            found.add(e.toString()); // for example, the leader has just changed
            all = false;
        }
        last.set(found);
        return all && !found.isEmpty();
    }

    /** Returns the distinct checksums and key counts of the replicas that responded. */
    private static Set<Computed> contents(ConsistencyReport check) {
        return check.replicas().stream()
                .filter(Computed.class::isInstance)
                .map(Computed.class::cast)
                .map(each -> new Computed(0, each.checksum(), each.rawKeys(), each.casKeys()))
                .collect(Collectors.toSet());
    }
}
