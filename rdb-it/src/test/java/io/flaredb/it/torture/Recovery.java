package io.flaredb.it.torture;

import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.it.cluster.ReplicaInspector;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.TortureCluster;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.verdict.ProblemLog.Kind;
import io.flaredb.it.torture.workload.KeyPool;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import org.awaitility.core.ConditionTimeoutException;

/**
 * Repairs the cluster as an operator would after the faults are healed, and waits until it is
 * healthy: every region has all its replicas, and their checksums match.
 */
final class Recovery {
    /** A lost server is replaced after 10 s. The rest allows for a busy machine. */
    private static final Duration DEADLINE = Duration.ofMinutes(4);

    /** How long a server with corrupt data may delay the recovery before it is wiped. */
    private static final Duration CORRUPT_SERVER_TIMEOUT = Duration.ofMinutes(1);

    /** Prefix of the message that a process prints when it exits on a fatal error. */
    private static final String FATAL_ERROR_PREFIX = "flaredb: fatal error: ";

    private static final Duration CLIENT_TIMEOUT = Duration.ofMinutes(1);

    private final TortureCluster cluster;
    private final ProblemLog problems;
    private final Timeline timeline;
    private final AtomicReference<List<String>> lastObstacles = new AtomicReference<>(List.of());

    /** The cluster did not recover, so the run stops injecting faults. */
    static final class NotRecoveredException extends Exception {
        private static final long serialVersionUID = 1;

        NotRecoveredException(String message) {
            super(message);
        }
    }

    Recovery(TortureCluster cluster, ProblemLog problems, Timeline timeline) {
        this.cluster = cluster;
        this.problems = problems;
        this.timeline = timeline;
    }

    /** Starts stopped processes and waits until the cluster is healthy. */
    void awaitHealthy() throws NotRecoveredException {
        long fromNanos = timeline.nanos();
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
        cluster.machines().forEach(Machine::markRecovered);
        timeline.log("recovered after %.1f s".formatted((timeline.nanos() - fromNanos) / 1e9));
    }

    /**
     * Waits until every client that saw the faults can write to each region and get a timestamp.
     */
    void awaitClients() {
        for (FlareDb client : cluster.clients()) {
            try {
                await("a client")
                        .atMost(CLIENT_TIMEOUT)
                        .ignoreExceptionsInstanceOf(FlareDbException.class)
                        .until(() -> makesProgress(client));
            } catch (ConditionTimeoutException e) {
                problems.report(Kind.NOT_RECOVERED, "a client did not recover: " + e.getMessage());
            }
        }
    }

    private boolean makesProgress(FlareDb client) {
        for (int region = 0; region < cluster.regions(); region++) {
            client.raw().put(Bytes.utf8(KeyPool.keyOf(region, "after")), Bytes.utf8("faults"));
        }
        return client.tso().next() != 0;
    }

    private NotRecoveredException notRecovered(Kind kind, String text) {
        problems.report(kind, text);
        return new NotRecoveredException(text);
    }

    private boolean isHealthy(long fromNanos) throws NotRecoveredException {
        checkExits();
        if (timeline.nanos() - fromNanos > CORRUPT_SERVER_TIMEOUT.toNanos()) {
            cluster.machines().stream()
                    .filter(Machine::hasCorruptData)
                    .forEach(machine -> {
                        timeline.log(machine + " has corrupt data and did not recover; wiping it");
                        machine.wipe();
                    });
        }
        start(List.of(cluster.pd()));
        start(cluster.servers());
        try {
            cluster.placement().repair(cluster.replicas());
        } catch (FlareDbException e) {
            lastObstacles.set(List.of(e.toString()));
            return false;
        }
        return ReplicaInspector.areConsistent(
                cluster.operator(), cluster.replicas(), lastObstacles);
    }

    private void start(List<Machine> machines) throws NotRecoveredException {
        List<Machine> down = machines.stream().filter(each -> !each.isStarted()).toList();
        down.forEach(machine -> machine.node().launch());
        for (Machine machine : down) {
            Optional<ProcessResult> result = machine.node().awaitReady();
            if (result.isPresent()) {
                handleFailedStart(machine, exitReason(result.get()));
            }
        }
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
        cluster.machines().forEach(this::checkExit);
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
