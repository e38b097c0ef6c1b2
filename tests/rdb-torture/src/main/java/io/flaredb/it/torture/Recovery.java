package io.flaredb.it.torture;

import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.ReplicaInspector;
import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.PdGroup;
import io.flaredb.it.torture.cluster.TortureCluster;
import io.flaredb.it.torture.nemesis.RangeChanger;
import io.flaredb.it.torture.verdict.ClientRecoveryAudit;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.verdict.ProblemLog.Kind;
import io.flaredb.it.torture.workload.KeyPool;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.pd.PdMember;
import java.time.Duration;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.StringJoiner;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Collectors;
import org.awaitility.core.ConditionTimeoutException;

/**
 * Restarts stopped nodes after the faults are healed, and waits until the cluster is healthy: the
 * PD has all its members, every region has all its replicas, and their checksums match.
 *
 * <p>A lost or decommissioned node returns with an empty data directory, but only after the cluster
 * is healthy without it.
 */
final class Recovery {
    /** A repair starts after 12 s. The rest allows for a busy machine. */
    private static final Duration DEADLINE = Duration.ofMinutes(4);

    /** How long a server with corrupt data may delay the recovery before it is wiped. */
    private static final Duration CORRUPT_SERVER_TIMEOUT = Duration.ofMinutes(1);

    /** Prefix of the message that a process prints when it exits on a fatal error. */
    private static final String FATAL_ERROR_PREFIX = "flaredb: fatal error: ";

    private static final Duration CLIENT_TIMEOUT = Duration.ofMinutes(1);

    private final TortureCluster cluster;
    private final ProblemLog problems;
    private final Timeline timeline;
    private final RangeChanger rangeChanger;
    private final Set<Machine> starting = new LinkedHashSet<>();
    private final AtomicReference<List<String>> lastObstacles = new AtomicReference<>(List.of());
    private final Map<Phase, Long> phaseNanos = new EnumMap<>(Phase.class);
    private Phase phase = Phase.NODES;
    private long phaseStartNanos;

    /** The conditions of a healthy cluster, in the order in which they are checked. */
    private enum Phase {
        /** All nodes are ready. */
        NODES,
        /** The PD has a leader and all its members. */
        PD,
        /** Every region has the right number of replicas, and no departed node is in use. */
        PLACEMENT,
        /** The replicas of every region have equal checksums. */
        CHECKSUMS
    }

    /** The cluster did not recover, so the run stops injecting faults. */
    static final class NotRecoveredException extends Exception {
        private static final long serialVersionUID = 1;

        NotRecoveredException(String message) {
            super(message);
        }
    }

    Recovery(
            TortureCluster cluster,
            ProblemLog problems,
            Timeline timeline,
            RangeChanger rangeChanger) {
        this.rangeChanger = rangeChanger;
        this.cluster = cluster;
        this.problems = problems;
        this.timeline = timeline;
    }

    /** Starts stopped processes and waits until the cluster is healthy. */
    void awaitHealthy() throws NotRecoveredException {
        long fromNanos = timeline.nanos();
        phaseNanos.clear();
        phaseStartNanos = fromNanos;
        try {
            await("the cluster")
                    .pollInSameThread()
                    .atMost(DEADLINE)
                    .pollInterval(Duration.ofMillis(200))
                    .until(() -> isHealthy(fromNanos));
        } catch (AssertionError e) {
            throw notRecovered(Kind.REPLICAS_DIFFER, String.valueOf(e.getMessage()));
        } catch (ConditionTimeoutException e) {
            // If the start of a process timed out, the message names the process.
            throw notRecovered(Kind.NOT_RECOVERED, lastObstacles.get() + "; " + e.getMessage());
        }
        cluster.servers().forEach(Machine::markRecovered);
        rangeChanger.setPaused(false);
        enter(Phase.NODES);
        StringJoiner phases = new StringJoiner(", ");
        phaseNanos.forEach((each, nanos) ->
                phases.add("%s %.1f".formatted(each.name().toLowerCase(Locale.ROOT), nanos / 1e9)));
        timeline.log(
                "recovered after %.1f s (%s)"
                        .formatted((timeline.nanos() - fromNanos) / 1e9, phases));
    }

    /** Adds the elapsed time to the current phase, and starts the next one. */
    private void enter(Phase next) {
        long now = timeline.nanos();
        phaseNanos.merge(phase, now - phaseStartNanos, Long::sum);
        phase = next;
        phaseStartNanos = now;
    }

    /**
     * Waits until every client that saw the faults can write to each region and get a timestamp.
     */
    void awaitClients() throws InterruptedException {
        Map<String, Runnable> probes = new LinkedHashMap<>();
        cluster.clients().forEach((name, client) -> probes.put(name, () -> probe(client)));
        ClientRecoveryAudit.check(probes, Deadline.after(CLIENT_TIMEOUT), problems);
    }

    private void probe(FlareDb client) {
        for (int region = 0; region < cluster.regions(); region++) {
            client.raw().put(Bytes.utf8(KeyPool.keyOf(region, "after")), Bytes.utf8("faults"));
        }
        client.tso().next();
    }

    private NotRecoveredException notRecovered(Kind kind, String text) {
        problems.report(kind, text);
        return new NotRecoveredException(text);
    }

    private boolean isHealthy(long fromNanos) throws NotRecoveredException {
        enter(Phase.NODES);
        checkExits();
        if (timeline.nanos() - fromNanos > CORRUPT_SERVER_TIMEOUT.toNanos()) {
            cluster.servers().stream()
                    .filter(Machine::hasCorruptData)
                    .forEach(machine -> {
                        timeline.log(machine + " has corrupt data and did not recover; wiping it");
                        machine.wipe();
                        starting.remove(machine);
                    });
        }
        if (!startStoppedNodes()) {
            lastObstacles.set(List.of(starting + " did not become ready"));
            return false;
        }

        try {
            enter(Phase.PD);
            List<PdMember> members = cluster.pd().members();
            if (!cluster.pd().isComplete(members)) {
                lastObstacles.set(List.of("the PD is incomplete; its members are " + members));
                return false;
            }
            rangeChanger.setPaused(true);
            enter(Phase.PLACEMENT);
            cluster.placement().removeSurplus(cluster.replicas());
            if (!hasAllReplicas()) {
                return false;
            }
            enter(Phase.CHECKSUMS);
            if (!ReplicaInspector.areConsistent(
                    cluster.operator(), cluster.replicas(), lastObstacles)) {
                return false;
            }
            enter(Phase.PLACEMENT);
            return replaceDepartedNodes(members);
        } catch (FlareDbException e) {
            lastObstacles.set(List.of(e.toString()));
            return false;
        }
    }

    /** Avoids a pass of checksums that cannot succeed, and that would slow the repairs. */
    private boolean hasAllReplicas() {
        List<String> unfinished =
                cluster.placement().regions().stream()
                        .filter(region ->
                                !cluster.placement().isComplete(region, cluster.replicas()))
                        .map(RegionInfo::toString)
                        .toList();
        lastObstacles.set(unfinished);
        return unfinished.isEmpty();
    }

    /**
     * Returns whether all nodes except a lost one are ready. It does not block, because a node
     * becomes ready only with a PD quorum, which may need another node to be restarted.
     */
    private boolean startStoppedNodes() throws NotRecoveredException {
        boolean ready = true;
        for (Machine machine : cluster.servers()) {
            if (starting.contains(machine) && machine.node().isReadyOrExited()) {
                starting.remove(machine);
                Optional<ProcessResult> result = machine.node().awaitReady();
                if (result.isPresent()) {
                    handleFailedStart(machine, exitReason(result.get()));
                } else {
                    Duration cpu =
                            machine.node().handle().info().totalCpuDuration().orElse(Duration.ZERO);
                    timeline.log(
                            "%s is ready after %.1f s of CPU time"
                                    .formatted(machine, cpu.toMillis() / 1e3));
                }
            }
            if (!machine.isStarted() && !machine.isLost()) {
                machine.node().launch();
                starting.add(machine);
            }
            ready &= !starting.contains(machine);
        }
        return ready;
    }

    /**
     * Prepares lost and decommissioned nodes to return as new nodes, once the cluster no longer
     * uses them.
     *
     * @return whether there are no such nodes
     */
    private boolean replaceDepartedNodes(List<PdMember> members) {
        Map<Long, StoreInfo.Lifecycle> lifecycles =
                cluster.operator().cluster().stores().stream()
                        .collect(Collectors.toMap(StoreInfo::id, StoreInfo::lifecycle));
        for (Machine machine : cluster.servers()) {
            long store = machine.node().storeId();
            StoreInfo.Lifecycle lifecycle = lifecycles.get(store);
            if (!machine.isLost() && lifecycle == StoreInfo.Lifecycle.ACTIVE) {
                continue;
            }
            String state =
                    machine.isLost() ? "lost" : String.valueOf(lifecycle).toLowerCase(Locale.ROOT);
            boolean inUse =
                    PdGroup.includes(members, machine)
                            || cluster.placement().regions().stream()
                                    .anyMatch(region -> region.peerStoreIds().contains(store));
            if (inUse || !(machine.isLost() || lifecycle == StoreInfo.Lifecycle.DECOMMISSIONED)) {
                lastObstacles.set(List.of(machine + " is " + state + " but still in use"));
            } else {
                timeline.log(
                        machine
                                + " is "
                                + state
                                + " and no longer in use; it returns as a new node");
                machine.wipe();
                machine.setLost(false);
            }
            return false;
        }
        return true;
    }

    /** Wipes a server that fails to start on corrupt data. The other replicas have the data. */
    private void handleFailedStart(Machine machine, String reason) throws NotRecoveredException {
        String text = machine + " failed to start: " + reason;
        timeline.log(text);
        if (!machine.hasCorruptData()) {
            throw notRecovered(Kind.NOT_RECOVERED, text);
        }
        machine.wipe();
    }

    /** Reports processes that exited unexpectedly. Call this before stopping any process. */
    void checkExits() {
        cluster.servers().stream()
                .filter(machine -> !starting.contains(machine))
                .forEach(this::checkExit);
    }

    private void checkExit(Machine machine) {
        machine.node()
                .pollExit()
                .ifPresent(finished -> {
                    String text = machine + " exited: " + exitReason(finished);
                    timeline.log(text);
                    if (!machine.mayExit() || !finished.stderr().contains(FATAL_ERROR_PREFIX)) {
                        problems.report(Kind.UNEXPECTED_EXIT, text);
                    }
                });
    }

    /** Returns the exit code and the error message, or else the last line of stderr. */
    private static String exitReason(ProcessResult finished) {
        List<String> lines = finished.stderr().lines().toList();
        return "exit code "
                + finished.exitCode()
                + ", "
                + lines.reversed().stream()
                        .filter(line -> line.startsWith("flaredb: "))
                        .findFirst()
                        .orElse(lines.isEmpty() ? "" : lines.getLast());
    }
}
