package io.flaredb.it.torture.etcd;

import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.KeyRange;
import io.flaredb.etcd.proto.CompactionRequest;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.it.torture.TortureOptions;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.workload.LoadThreads;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.awaitility.core.ConditionTimeoutException;

/** Reads, writes, leases, watches and compactions through the etcd ports of all nodes. */
public final class EtcdWorkload {
    private static final int CLIENTS = 6;
    private static final int RANGE_WATCHERS = 3;

    /** All clients together add this fraction of the run's rate. */
    private static final int RATE_DIVISOR = 3;

    private static final int POLLS_PER_SECOND = 500;
    private static final double COMPACTIONS_PER_SECOND = 0.3;
    private static final Duration TIMEOUT = Duration.ofSeconds(8);
    private static final Duration FINAL_WAIT = Duration.ofMinutes(1);

    private interface Step {
        void run() throws InterruptedException;
    }

    private final List<ManagedChannel> nodes;
    private final List<ManagedChannel> adminNodes;
    private final ProblemLog problems;
    private final EtcdAudit audit;
    private final LoadThreads clients;
    private final LoadThreads watchers;
    private final AtomicLong compactRevision = new AtomicLong();

    /**
     * Starts the threads.
     *
     * @param nodes an ordinary user's channel to each node
     * @param adminNodes the same for an administrator
     */
    public EtcdWorkload(
            TortureOptions options,
            List<ManagedChannel> nodes,
            List<ManagedChannel> adminNodes,
            ProblemLog problems) {
        this.nodes = nodes;
        this.adminNodes = adminNodes;
        this.problems = problems;
        this.audit = new EtcdAudit(problems);
        this.clients = new LoadThreads(problems);
        this.watchers = new LoadThreads(problems);
        SplittableRandom random = new SplittableRandom(options.seed());
        for (int i = 0; i < CLIENTS; i++) {
            EtcdClient client = new EtcdClient("c" + i, nodes, audit, random.split());
            clients.add(
                    "etcd-client-" + i,
                    options.rate() / (double) (RATE_DIVISOR * CLIENTS),
                    uninterrupted(client::step));
        }
        for (int i = 0; i <= RANGE_WATCHERS; i++) {
            ResumingWatcher watcher =
                    new ResumingWatcher(nodes, audit, random.split(), i == 0, compactRevision::get);
            watchers.add("etcd-watcher-" + i, POLLS_PER_SECOND, uninterrupted(watcher::step));
        }
        clients.add("etcd-compactor", COMPACTIONS_PER_SECOND, () -> compact(random));
    }

    private static Runnable uninterrupted(Step step) {
        return () -> {
            try {
                step.run();
            } catch (InterruptedException e) {
                throw new IllegalStateException(e);
            }
        };
    }

    /** Stays behind the watcher of all keys, which must miss nothing. */
    private void compact(SplittableRandom random) {
        long revision = audit.observedRevision() - random.nextInt(300);
        ManagedChannel node = EtcdClient.connectedNode(adminNodes, random);
        if (node == null || revision <= compactRevision.get()) {
            return;
        }
        compactRevision.set(revision);
        var request =
                CompactionRequest.newBuilder()
                        .setRevision(revision)
                        .setPhysical(random.nextBoolean());
        try {
            var _ =
                    KVGrpc.newBlockingStub(node)
                            .withDeadlineAfter(TIMEOUT)
                            .compact(request.build());
        } catch (StatusRuntimeException e) {
            EtcdClient.requireExplained(e.getStatus());
        }
    }

    /** Stops the requests. The watchers continue until {@link #check}. */
    public void stop() throws InterruptedException {
        clients.stop();
    }

    /**
     * Checks the history, and returns the number of its revisions.
     *
     * @param isRecovered whether to wait for the leases to expire and for the last events
     */
    public long check(boolean isRecovered) throws InterruptedException {
        if (isRecovered) {
            awaitOrReport(
                    this::hasNoLeasedKey,
                    ProblemLog.Kind.NOT_EXPIRED,
                    "a key has outlasted its lease");
            long last = audit.highestRevision();
            awaitOrReport(
                    () -> audit.observedRevision() >= last,
                    ProblemLog.Kind.WATCH_MISMATCH,
                    "no event reached revision " + last);
        }
        watchers.stop();
        Stream.concat(nodes.stream(), adminNodes.stream()).forEach(ManagedChannel::shutdownNow);
        long revisions = audit.check();
        if (revisions == 0) {
            problems.report(ProblemLog.Kind.NO_PROGRESS, "etcd: no write was observed");
        }
        return revisions;
    }

    private boolean hasNoLeasedKey() {
        ManagedChannel node = EtcdClient.connectedNode(nodes, new SplittableRandom());
        if (node == null) {
            return false;
        }
        long before = audit.highestRevision();
        var all =
                RangeRequest.newBuilder()
                        .setKey(ByteString.copyFromUtf8("k"))
                        .setRangeEnd(ByteString.copyFromUtf8("l"));
        RangeResponse response =
                KVGrpc.newBlockingStub(node).withDeadlineAfter(TIMEOUT).range(all.build());
        audit.onRevision(before, response.getHeader().getRevision());
        audit.onRead(KeyRange.ALL, response.getHeader().getRevision(), response.getKvsList());
        return response.getKvsList().stream().allMatch(each -> each.getLease() == 0);
    }

    private void awaitOrReport(Callable<Boolean> condition, ProblemLog.Kind kind, String problem) {
        try {
            await().atMost(FINAL_WAIT)
                    .ignoreExceptionsInstanceOf(StatusRuntimeException.class)
                    .until(condition);
        } catch (ConditionTimeoutException e) {
            problems.report(kind, "etcd: " + problem);
        }
    }
}
