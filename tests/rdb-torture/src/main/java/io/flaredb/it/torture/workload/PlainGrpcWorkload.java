package io.flaredb.it.torture.workload;

import com.google.protobuf.ByteString;
import io.flaredb.it.torture.TortureOptions;
import io.flaredb.it.torture.verdict.CounterAudit;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.verdict.ThreadDiagnostics;
import io.flaredb.proto.kv.CasGetRequest;
import io.flaredb.proto.kv.CasIncrementRequest;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.grpc.ConnectivityState;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Increments and reads counters without a region context and without request IDs, so each node must
 * route and deduplicate the requests itself. Every counter has one writer, which checks it after
 * each write.
 */
public final class PlainGrpcWorkload {
    private static final int THREADS_PER_NODE = 2;
    private static final int RATE_DIVISOR = 80;
    private static final Duration TIMEOUT = Duration.ofSeconds(8);
    private static final Metadata.Key<String> RETRY_PUSHBACK =
            Metadata.Key.of("grpc-retry-pushback-ms", Metadata.ASCII_STRING_MARSHALLER);

    private final List<ManagedChannel> nodes;
    private final ProblemLog problems;
    private final LoadThreads threads;
    private final AtomicLong counterIds = new AtomicLong();
    private final AtomicLong acknowledged = new AtomicLong();

    private final class Counter {
        final ByteString key;
        final CounterAudit audit;
        boolean hasUnknownWrite;

        Counter(int region) {
            String name = KeyPool.keyOf(region, "counter-" + counterIds.incrementAndGet());
            key = ByteString.copyFromUtf8(name);
            audit = new CounterAudit(name, problems);
        }
    }

    /** Starts the threads. {@link #stop} closes the channels. */
    public PlainGrpcWorkload(
            TortureOptions options, List<ManagedChannel> nodes, ProblemLog problems) {
        this.nodes = nodes;
        this.problems = problems;
        this.threads = new LoadThreads(problems);
        for (int i = 0; i < THREADS_PER_NODE * nodes.size(); i++) {
            ManagedChannel node = nodes.get(i % nodes.size());
            SplittableRandom random = new SplittableRandom(options.seed() + i);
            Map<Integer, Counter> counters = new HashMap<>();
            threads.add(
                    "plain-grpc-" + i,
                    options.rate() / (double) RATE_DIVISOR,
                    () -> step(node, counters, random.nextInt(options.regions())));
        }
    }

    private void step(ManagedChannel node, Map<Integer, Counter> counters, int region) {
        if (node.getState(true) != ConnectivityState.READY) {
            node.resetConnectBackoff();
            return;
        }
        Counter counter = counters.computeIfAbsent(region, Counter::new);
        increment(node, counter);
        if (check(node, counter) && counter.hasUnknownWrite) {
            counters.remove(region); // that write could hide a later duplicate
        }
    }

    private void increment(ManagedChannel node, Counter counter) {
        try {
            var result =
                    stub(node)
                            .casIncrement(
                                    CasIncrementRequest.newBuilder()
                                            .setKey(counter.key)
                                            .setDelta(1)
                                            .build())
                            .getIncremented();
            counter.audit.recordAcknowledged(
                    counter.audit.highestValue(), result.getVersion(), result.getValue());
            acknowledged.incrementAndGet();
        } catch (StatusRuntimeException e) {
            ThreadDiagnostics.recordError(e);
            if (mayHaveBeenApplied(e)) {
                counter.audit.recordUnknown();
                counter.hasUnknownWrite = true;
            }
        }
    }

    private static boolean mayHaveBeenApplied(StatusRuntimeException failure) {
        Metadata trailers = failure.getTrailers();
        return switch (failure.getStatus().getCode()) {
            case INVALID_ARGUMENT, ABORTED -> throw failure;
            case FAILED_PRECONDITION -> false;
            default -> trailers == null || !trailers.containsKey(RETRY_PUSHBACK);
        };
    }

    /** Returns false if the counter could not be read. */
    private static boolean check(ManagedChannel node, Counter counter) {
        try {
            ByteString value =
                    stub(node)
                            .casGet(CasGetRequest.newBuilder().setKey(counter.key).build())
                            .getValue();
            counter.audit.checkFinalValue(
                    value.isEmpty() ? 0 : Long.parseLong(value.toStringUtf8()));
            return true;
        } catch (StatusRuntimeException e) {
            ThreadDiagnostics.recordError(e);
            return false;
        }
    }

    private static FlareKvGrpc.FlareKvBlockingStub stub(ManagedChannel node) {
        return FlareKvGrpc.newBlockingStub(node).withDeadlineAfter(TIMEOUT);
    }

    /** Stops the threads. */
    public void stop() throws InterruptedException {
        threads.stop();
        nodes.forEach(ManagedChannel::shutdownNow);
        if (acknowledged.get() == 0) {
            problems.report(ProblemLog.Kind.NO_PROGRESS, "no forwarded write was acknowledged");
        }
    }

    /** Returns the number of acknowledged writes. */
    public long acknowledgedWrites() {
        return acknowledged.get();
    }
}
