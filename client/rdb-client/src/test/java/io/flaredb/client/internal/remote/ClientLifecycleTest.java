package io.flaredb.client.internal.remote;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.sun.management.UnixOperatingSystemMXBean;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.scripted.ScriptedStore.Step;
import io.flaredb.client.scripted.SingleStoreFixture;
import java.lang.management.ManagementFactory;
import java.net.InetSocketAddress;
import java.net.ProxySelector;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;

/** Tests closing, the in-flight limit, interrupts and the threads on which futures complete. */
@Isolated("counts the open files of the process")
class ClientLifecycleTest extends SingleStoreFixture {
    @Test
    void failsInFlightOperationsOnClose() {
        store.hangFromNowOn();
        placement.timestamps = request -> null;
        CompletableFuture<Optional<Bytes>> get = db.raw().async().get(KEY);
        CompletableFuture<Void> put = db.raw().async().put(KEY, VALUE);
        CompletableFuture<Long> timestamp = db.tso().async().next();
        await().until(() -> store.calls() >= 2 && placement.timestampCounts.size() == 1);

        db.close();

        assertFailed(get, UnavailableException.class, "the client was closed");
        assertFailed(put, OutcomeUnknownException.class, "may have happened");
        assertFailed(timestamp, UnavailableException.class, "the client was closed");
    }

    @Test
    void failsOperationInBackoffOnClose() {
        storeServer.stop();
        CompletableFuture<Void> put = db.raw().async().put(KEY, VALUE);
        await().until(() -> placement.lookups.get() >= 2);

        db.close();

        assertFailed(put, UnavailableException.class, "the client was closed");
    }

    private static void assertFailed(
            CompletableFuture<?> future,
            Class<? extends FlareDbException> kind,
            String messagePart) {
        assertThatThrownBy(future::join)
                .isInstanceOf(CompletionException.class)
                .cause()
                .isInstanceOf(kind)
                .hasMessageContaining(messagePart);
    }

    @Test
    void rejectsOperationsAfterClose() {
        db.close();
        db.close();

        assertThatThrownBy(() -> db.raw().get(KEY))
                .isInstanceOf(RequestRejectedException.class)
                .hasMessage("this client is closed");
    }

    @Test
    void leaksNoResourcesWhenAddressIsMalformed() {
        long before = openFiles();
        int threadsBefore = Thread.activeCount();

        for (int i = 0; i < 100; i++) {
            assertThatThrownBy(() -> FlareDb.connect("nonsense"))
                    .isInstanceOf(InvalidRequestException.class);
        }

        assertThat(openFiles()).isLessThan(before + 50); // other threads may open some
        await().until(() -> Thread.activeCount() < threadsBefore + 50);
    }

    private static long openFiles() {
        return ((UnixOperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean())
                .getOpenFileDescriptorCount();
    }

    @Test
    void enforcesInFlightLimit() {
        store.hangFromNowOn();
        try (FlareDb small = connect(LONG_TIMEOUT.withMaxInFlight(2))) {
            small.raw().async().put(KEY, VALUE);
            small.raw().async().put(KEY, VALUE);
            await().until(() -> store.calls() >= 2);

            assertThatThrownBy(() -> small.raw().put(KEY, VALUE))
                    .isInstanceOf(UnavailableException.class)
                    .hasMessage(
                            "2 operations are in flight, which is the max-in-flight"
                                    + " limit; retry after some have completed");
        }
    }

    @Test
    void releasesPermitWhenOperationCompletes() {
        try (FlareDb small = connect(LONG_TIMEOUT.withMaxInFlight(1))) {
            for (int i = 0; i < 10; i++) {
                small.raw().put(KEY, VALUE);
                assertThatThrownBy(() -> small.raw().get(Bytes.EMPTY)).isNotNull();
            }
        }
    }

    @Test
    void interruptedWriteHasUnknownOutcome() throws Exception {
        assertThat(thrownWhenInterrupted(() -> db.raw().put(KEY, VALUE)))
                .isInstanceOf(OutcomeUnknownException.class)
                .hasMessageStartingWith("interrupted");
    }

    @Test
    void interruptedReadFailsAsUnavailable() throws Exception {
        assertThat(thrownWhenInterrupted(() -> db.raw().get(KEY)))
                .isInstanceOf(UnavailableException.class)
                .hasMessageStartingWith("interrupted");
    }

    private Throwable thrownWhenInterrupted(Runnable operation) throws InterruptedException {
        store.hangFromNowOn();
        AtomicReference<Throwable> thrown = new AtomicReference<>();
        AtomicReference<Boolean> flagSet = new AtomicReference<>();
        Thread caller =
                new Thread(() -> {
                    try {
                        operation.run();
                    } catch (RuntimeException e) {
                        thrown.set(e);
                        flagSet.set(Thread.currentThread().isInterrupted());
                    }
                });
        caller.start();
        await().until(() -> store.calls() >= 1);
        caller.interrupt();
        caller.join();
        assertThat(flagSet).hasValue(true);
        return thrown.get();
    }

    @Test
    void throwsWithTheCallersStack() {
        storeServer.stop();

        assertThat(expired(() -> db.raw().get(KEY)))
                .satisfies(thrown ->
                        assertThat(thrown.getStackTrace())
                                .extracting(StackTraceElement::getClassName)
                                .contains(ClientLifecycleTest.class.getName()));
    }

    @Test
    void completesFuturesOnConfiguredExecutor() {
        ExecutorService executor =
                Executors.newSingleThreadExecutor(task -> new Thread(task, "my-own-thread"));
        CompletableFuture<Void> release = new CompletableFuture<>();
        store.then(new Step.RespondAfter(release));
        try (FlareDb client = connect(LONG_TIMEOUT.withExecutor(executor))) {
            CompletableFuture<String> ranOn =
                    client.raw().async().get(KEY).thenApply(v -> Thread.currentThread().getName());

            release.complete(null);

            await().until(ranOn::isDone); // a thread in join() may run the stage
            assertThat(ranOn.join()).isEqualTo("my-own-thread");
        } finally {
            executor.shutdown();
        }
    }

    @Test
    void completesFuturesEvenIfTheExecutorIsShutDown() {
        ExecutorService executor = Executors.newSingleThreadExecutor();
        executor.shutdown();
        try (FlareDb client = connect(LONG_TIMEOUT.withExecutor(executor))) {
            assertThat(client.raw().async().get(KEY).join()).isEmpty();
        }
    }

    /** The dependent stage must not run on the thread that delivers the store's responses. */
    @Test
    void allowsBlockingDependentStageWhenExecutorIsFull() throws Exception {
        Executor full =
                task -> {
                    throw new RejectedExecutionException("full");
                };
        CompletableFuture<Void> release = new CompletableFuture<>();
        store.then(new Step.RespondAfter(release));
        try (FlareDb client = connect(LONG_TIMEOUT.withExecutor(full))) {
            CompletableFuture<Optional<Bytes>> chained =
                    client.raw().async().put(KEY, VALUE).thenApply(done -> client.raw().get(KEY));
            release.complete(null);

            assertThat(chained.get(60, TimeUnit.SECONDS)).contains(VALUE);
        }
    }

    @Test
    void ignoresJvmProxySettings() {
        ProxySelector before = ProxySelector.getDefault();
        ProxySelector.setDefault(ProxySelector.of(new InetSocketAddress("127.0.0.1", 1)));
        try (FlareDb other = connect(LONG_TIMEOUT)) {
            other.raw().put(KEY, VALUE);

            assertThat(other.raw().get(KEY)).contains(VALUE);
        } finally {
            ProxySelector.setDefault(before);
        }
    }

    @Test
    void allowsBlockingDependentStage() {
        CompletableFuture<Optional<Bytes>> chained =
                db.raw().async().put(KEY, VALUE).thenApply(done -> db.raw().get(KEY));

        assertThat(chained.join()).contains(VALUE);
    }
}
