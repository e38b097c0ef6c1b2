package io.flaredb.pd.server;

import static java.util.Comparator.comparingLong;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.proto.pd.GetTsoRequest;
import io.flaredb.proto.pd.GetTsoResponse;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.util.ArrayList;
import java.util.List;
import java.util.PriorityQueue;
import java.util.Random;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Runs many concurrent unary and streaming timestamp clients at full speed, and records the start
 * time, end time and result of each call. Failed calls are not recorded.
 */
final class TsoHammer implements AutoCloseable {
    private static final int CHANNELS = 4;
    private static final int UNARY_PER_CHANNEL = 3;
    private static final int STREAMS_PER_CHANNEL = 2;
    private static final int PIPELINED = 16;

    /**
     * One successful call, which returned {@code first} to {@code end - 1}. Times are from {@link
     * System#nanoTime}.
     */
    record Allocation(long startNanos, long endNanos, long first, long end) {}

    private final List<ManagedChannel> channels = new ArrayList<>();
    private final List<Future<List<Allocation>>> workers = new ArrayList<>();
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final AtomicLong unaryResponses = new AtomicLong();
    private final AtomicLong streamResponses = new AtomicLong();
    private volatile boolean stopping;

    TsoHammer(int port, long seed) {
        for (int c = 0; c < CHANNELS; c++) {
            ManagedChannel channel =
                    NettyChannelBuilder.forAddress("127.0.0.1", port).usePlaintext().build();
            channels.add(channel);
            for (int i = 0; i < UNARY_PER_CHANNEL; i++) {
                Random random = new Random(seed + workers.size());
                workers.add(threads.submit(() -> runUnaryClient(channel, random)));
            }
            for (int i = 0; i < STREAMS_PER_CHANNEL; i++) {
                Random random = new Random(seed + workers.size());
                workers.add(threads.submit(() -> runStreamingClient(channel, random)));
            }
        }
    }

    /** Returns the smaller of the unary and the streaming response counts. */
    long responsesOfEachKind() {
        return Math.min(unaryResponses.get(), streamResponses.get());
    }

    /** Resets the connection backoff, for use after the placement driver has restarted. */
    void reconnect() {
        channels.forEach(ManagedChannel::resetConnectBackoff);
    }

    /** Stops the clients and returns all recorded allocations. */
    List<Allocation> stop() throws Exception {
        stopping = true;
        List<Allocation> all = new ArrayList<>();
        for (Future<List<Allocation>> worker : workers) {
            all.addAll(worker.get(1, TimeUnit.MINUTES));
        }
        return all;
    }

    @Override
    public void close() {
        stopping = true;
        channels.forEach(ManagedChannel::shutdownNow);
        threads.close();
    }

    /** Asserts that timestamps are unique and consistent with the real-time order of the calls. */
    static void check(List<Allocation> allocations) {
        List<Allocation> byValue = new ArrayList<>(allocations);
        byValue.sort(comparingLong(Allocation::first));
        for (int i = 1; i < byValue.size(); i++) {
            Allocation before = byValue.get(i - 1);
            assertThat(byValue.get(i).first())
                    .as("%s after %s", byValue.get(i), before)
                    .isGreaterThanOrEqualTo(before.end());
        }
        List<Allocation> byStart = new ArrayList<>(allocations);
        byStart.sort(comparingLong(Allocation::startNanos));
        PriorityQueue<Allocation> open = new PriorityQueue<>(comparingLong(Allocation::endNanos));
        long known = 0; // the highest end among calls that completed before this one started
        for (Allocation allocation : byStart) {
            while (!open.isEmpty() && open.element().endNanos() < allocation.startNanos()) {
                known = Math.max(known, open.remove().end());
            }
            assertThat(allocation.first())
                    .as("%s started after %d had been returned", allocation, known - 1)
                    .isGreaterThanOrEqualTo(known);
            open.add(allocation);
        }
    }

    private List<Allocation> runUnaryClient(ManagedChannel channel, Random random) {
        List<Allocation> allocations = new ArrayList<>();
        while (!stopping) {
            GetTsoRequest request = GetTsoRequest.newBuilder().setCount(count(random)).build();
            long started = System.nanoTime();
            try {
                GetTsoResponse response =
                        PlacementDriverGrpc.newBlockingStub(channel)
                                .withWaitForReady()
                                .withDeadlineAfter(20, TimeUnit.SECONDS)
                                .getTso(request);
                allocations.add(allocation(started, response));
                unaryResponses.incrementAndGet();
            } catch (StatusRuntimeException e) {
                Thread.onSpinWait();
            }
        }
        return allocations;
    }

    private List<Allocation> runStreamingClient(ManagedChannel channel, Random random)
            throws InterruptedException {
        List<Allocation> allocations = new ArrayList<>();
        while (!stopping) {
            try (TsoClient client = new TsoClient(channel)) {
                while (!stopping) {
                    long[] started = new long[PIPELINED];
                    for (int i = 0; i < PIPELINED; i++) {
                        started[i] = System.nanoTime();
                        client.send(count(random));
                    }
                    for (int i = 0; i < PIPELINED; i++) {
                        allocations.add(allocation(started[i], client.receive()));
                        streamResponses.incrementAndGet();
                    }
                }
            } catch (StatusRuntimeException e) {
                Thread.onSpinWait();
            }
        }
        return allocations;
    }

    private static Allocation allocation(long startNanos, GetTsoResponse response) {
        return new Allocation(
                startNanos,
                System.nanoTime(),
                response.getFirst(),
                response.getFirst() + response.getCount());
    }

    private static int count(Random random) {
        return random.nextInt(50) == 0 ? 1 + random.nextInt(50_000) : 1 + random.nextInt(10);
    }
}
