package io.flaredb.cluster;

import com.google.common.reflect.Reflection;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.KvMethod;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.IntConsumer;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/** Sends the CAS page reads of a backend one at a time, and lets a test write between them. */
final class InterleavingSender implements KvSender, AutoCloseable {
    private static final List<KvMethod<?, ?>> PAGE_READS =
            List.of(KvMethod.CAS_SCAN, KvMethod.CAS_COUNT, KvMethod.CAS_BATCH_GET);

    final List<Object> responses = new CopyOnWriteArrayList<>();
    final AtomicInteger snapshotsOpened = new AtomicInteger();
    final AtomicInteger snapshotsReleased = new AtomicInteger();

    /** Receives the number of earlier page reads, and may block. */
    volatile IntConsumer beforeRead = _ -> {};

    /** Delays or fails the opening of a snapshot. */
    volatile Supplier<CompletableFuture<?>> beforeSnapshot = InterleavingSender::proceed;

    volatile UnaryOperator<Object> responseFilter = UnaryOperator.identity();

    private final Backend backend;
    private final ExecutorService thread = Executors.newSingleThreadExecutor();

    InterleavingSender(Backend backend) {
        this.backend = backend;
    }

    static CompletableFuture<?> proceed() {
        return CompletableFuture.completedFuture(true);
    }

    /** Returns the backend with this sender. Closing it has no effect. */
    Backend asBackend() {
        return Reflection.newProxy(
                Backend.class,
                (_, method, arguments) ->
                        switch (method.getName()) {
                            case "kv" ->
                                    arguments == null ? this : method.invoke(backend, arguments);
                            case "close" -> null;
                            default -> method.invoke(backend, arguments);
                        });
    }

    @Override
    public CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
        return backend.kv().locate(key, deadline);
    }

    @Override
    @SuppressWarnings("unchecked") // the filter keeps the type of a response
    public <Q, R, T> CompletableFuture<T> read(
            KvMethod<Q, R> method,
            Bytes key,
            Function<RegionRef, Q> request,
            BiFunction<RegionRef, R, T> result,
            Deadline deadline) {
        KvSender kv = backend.kv();
        if (PAGE_READS.contains(method)) {
            BiFunction<RegionRef, R, T> filtered =
                    (region, response) -> {
                        responses.add(response);
                        return result.apply(region, (R) responseFilter.apply(response));
                    };
            return CompletableFuture.supplyAsync(
                    () -> {
                        beforeRead.accept(responses.size());
                        return kv.read(method, key, request, filtered, deadline).join();
                    },
                    thread);
        }
        if (method.equals(KvMethod.SNAPSHOT_OPEN)) {
            return beforeSnapshot
                    .get()
                    .thenRun(snapshotsOpened::incrementAndGet)
                    .thenCompose(_ -> kv.read(method, key, request, result, deadline));
        }
        if (method.equals(KvMethod.SNAPSHOT_RELEASE)) {
            snapshotsReleased.incrementAndGet();
        }
        return kv.read(method, key, request, result, deadline);
    }

    @Override
    public <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
            KvWrite<Q, R, T> write, Deadline deadline) {
        return backend.kv().write(write, deadline);
    }

    @Override
    public void close() {
        thread.close();
    }
}
