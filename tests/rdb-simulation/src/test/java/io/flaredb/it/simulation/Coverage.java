package io.flaredb.it.simulation;

import io.flaredb.it.simulation.world.World;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/** Sums how often the runs have reached each state. */
final class Coverage {
    /** So many seeds reach every required state, unless the simulation has become weaker. */
    static final int MAX_SEEDS = 200;

    private static final List<String> REQUIRED =
            List.of(
                    "region split",
                    "region merged",
                    "MergeStep ABORT",
                    "MergeStep RELEASE",
                    "PeerAddition FINISHED",
                    "PeerRemoval FINISHED",
                    "LeaderTransfer FINISHED",
                    "RemovalCheck FINISHED",
                    "PartRecovery COMMITTING",
                    "PartRecovery ABORTING",
                    "transaction COMMITTED",
                    "increments committed",
                    "transaction rerouted",
                    "transaction has priority",
                    "update reserves its key",
                    "local prepare",
                    "read snapshot checked",
                    "SnapshotCut FAILED",
                    "entry deduplicated",
                    "entry has an old epoch",
                    "key expired",
                    "etcd Txn OK",
                    "etcd write is pending",
                    "etcd lease expired",
                    "etcd watch events",
                    "etcd snapshot saved",
                    "etcd Put PERMISSION_DENIED",
                    "etcd Range UNAUTHENTICATED",
                    "etcd write has an outdated authorization",
                    "etcd user receives events",
                    "etcd watcher loses its permission",
                    "key deleted with its lease",
                    "lease revoked",
                    "watch event Put",
                    "watch resumed from a cursor",
                    "watch synced",
                    "snapshot installed",
                    "entries applied in one batch",
                    "entry committed before the leader stores it",
                    "snapshot recovers a replica",
                    "scheduler merge MERGE",
                    "replica rebuilt",
                    "fault CRASH",
                    "fault CRASH_AT_FAIL_POINT",
                    "fault PD_FAILOVER",
                    "fault PREEMPTION",
                    "step held",
                    "liveness checked",
                    "message lost",
                    "message duplicated");

    private final Map<String, Long> counts = new TreeMap<>();

    Coverage() {
        REQUIRED.forEach(state -> counts.put(state, 0L));
    }

    void add(World run) {
        run.counts().forEach((state, count) -> counts.merge(state, count, Long::sum));
    }

    List<String> missing() {
        return REQUIRED.stream().filter(state -> counts.getOrDefault(state, 0L) == 0).toList();
    }

    /** Lost, delayed and duplicated messages do not count as faults. */
    String summary() {
        long faults =
                counts.entrySet().stream()
                        .filter(each -> each.getKey().startsWith("fault "))
                        .mapToLong(Map.Entry::getValue)
                        .sum();
        return "faults=%d splits=%d merges=%d commits=%d"
                .formatted(
                        faults,
                        counts.get("region split"),
                        counts.get("region merged"),
                        counts.get("transaction COMMITTED"));
    }

    @Override
    public String toString() {
        return counts.entrySet().stream()
                .map(each -> "%10d  %s".formatted(each.getValue(), each.getKey()))
                .collect(Collectors.joining("\n"));
    }
}
