package io.flaredb.client.internal.remote;

import static io.flaredb.client.scripted.ScriptedSessionTable.sessionExpired;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.awaitility.Awaitility.await;

import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CasResult;
import io.flaredb.client.FlareDb;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.scripted.ScriptedStore.Step;
import io.flaredb.client.scripted.SingleStoreFixture;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.RequestId;
import io.grpc.Status;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** Tests {@link OutcomeUnknownException#resolve} against a remote store. */
@Execution(ExecutionMode.CONCURRENT) // the tests mostly wait for timeouts
class ResolveTest extends SingleStoreFixture {
    private static final Step HANG = new Step.ApplyAndHang();
    private static final Step NEVER_ARRIVES = new Step.Fail(Status.UNAVAILABLE);
    private static final Step RESPOND = new Step.Respond();

    private final ExecutorService executor =
            Executors.newSingleThreadExecutor(task -> new Thread(task, "my-own-thread"));

    @AfterEach
    void shutDownExecutor() {
        executor.shutdown();
    }

    /** Lets a write time out while the store follows this step, then restores normal behavior. */
    private OutcomeUnknownException unknown(Step step, Runnable write) {
        expireAfterWrite(step);
        return expiry(write);
    }

    /** Lets a resolution time out, then restores normal behavior. */
    private OutcomeUnknownException unresolved(Runnable resolution) {
        int before = store.calls();
        store.fromNowOn(NEVER_ARRIVES);
        deadlines.expireAtRetryAfter(() -> store.calls() > before);
        return expiry(resolution);
    }

    private void expireAfterWrite(Step step) {
        int before = store.ids.size();
        store.fromNowOn(step);
        deadlines.hedgeWhile(() -> step == HANG);
        deadlines.expireAtRetryAfter(() -> store.ids.size() > before);
    }

    private OutcomeUnknownException expiry(Runnable operation) {
        OutcomeUnknownException unknown =
                catchThrowableOfType(OutcomeUnknownException.class, operation::run);
        assertThat(unknown).hasMessageEndingWith(" (gave up after 30 s)");
        recover();
        return unknown;
    }

    private void recover() {
        store.fromNowOn(RESPOND);
        deadlines.reset();
    }

    @Test
    void resolvesAppliedCompareAndSwap() {
        OutcomeUnknownException unknown = unknown(HANG, () -> db.cas().put(KEY, 0, VALUE));

        assertThat(unknown.resolve()).isEqualTo(new WriteOutcome.Swap(new CasResult.Swapped(1)));
    }

    @Test
    void resolvesConflict() {
        store.cas.put(KEY, new VersionedValue(10, VALUE));
        OutcomeUnknownException unknown = unknown(HANG, () -> db.cas().put(KEY, 5, VALUE));

        WriteOutcome.Swap resolved = (WriteOutcome.Swap) unknown.resolve();

        assertThat(resolved.result())
                .isInstanceOfSatisfying(
                        CasResult.Conflict.class,
                        conflict -> assertThat(conflict.currentVersion()).isEqualTo(10));
    }

    @Test
    void resolvesAppliedCasBatch() {
        List<CasOperation> batch =
                List.of(CasOperation.swap(KEY, 0, VALUE), CasOperation.check(VALUE, 0));
        OutcomeUnknownException unknown = unknown(HANG, () -> db.cas().batch(batch));

        assertThat(unknown.resolve())
                .isEqualTo(
                        new WriteOutcome.Batch(
                                new CasBatchResult.Swapped(Map.of(KEY, 1L, VALUE, 0L))));
    }

    @Test
    void resolvesAppliedRawWrites() {
        assertThat(unknown(HANG, () -> db.raw().put(KEY, VALUE)).resolve())
                .isEqualTo(new WriteOutcome.Written());
        assertThat(unknown(HANG, () -> db.raw().batchPut(Map.of(KEY, VALUE))).resolve())
                .isEqualTo(new WriteOutcome.Written());
    }

    @Test
    void resolvesAppliedUpdate() {
        store.then(RESPOND); // the update's read
        OutcomeUnknownException unknown = unknown(HANG, () -> db.cas().update(KEY, v -> VALUE));

        assertThat(unknown.resolve()).isEqualTo(new WriteOutcome.Swap(new CasResult.Swapped(1)));
    }

    @Test
    void fencesUnappliedWrite() {
        OutcomeUnknownException unknown = unknown(NEVER_ARRIVES, () -> db.raw().put(KEY, VALUE));
        assertThat(store.raw).isEmpty();

        assertThat(unknown.resolve()).isEqualTo(new WriteOutcome.NotApplied());
        int calls = store.calls();
        assertThat(unknown.resolve()).isEqualTo(new WriteOutcome.NotApplied());
        assertThat(store.calls()).isEqualTo(calls); // the outcome is cached
    }

    @Test
    void keepsRequestIdInFlightUntilResolved() {
        OutcomeUnknownException unknown = unknown(HANG, () -> db.raw().put(KEY, VALUE));
        db.raw().put(KEY, VALUE);
        RequestId before = store.ids.get(store.ids.size() - 1);
        assertThat(before.getLowestInFlight()).isEqualTo(1);

        unknown.resolve();

        db.raw().put(KEY, VALUE);
        RequestId after = store.ids.get(store.ids.size() - 1);
        assertThat(after.getLowestInFlight()).isEqualTo(after.getSequence());
    }

    @Test
    void retriesResolutionUntilStoreResponds() {
        OutcomeUnknownException unknown = unknown(HANG, () -> db.raw().put(KEY, VALUE));
        store.then(NEVER_ARRIVES, NEVER_ARRIVES);

        assertThat(unknown.resolve()).isEqualTo(new WriteOutcome.Written());
    }

    @Test
    void canResolveAgainAfterTimeout() {
        OutcomeUnknownException unknown = unknown(HANG, () -> db.raw().put(KEY, VALUE));

        OutcomeUnknownException still = unresolved(unknown::resolve);

        assertThat(still).hasMessageContaining("resolving its outcome failed: store 1 at ");
        assertThat(still.resolve()).isEqualTo(new WriteOutcome.Written());
        assertThat(unknown.resolve()).isEqualTo(new WriteOutcome.Written());
    }

    @Test
    void reportsExpiredSession() {
        OutcomeUnknownException unknown = unknown(HANG, () -> db.raw().put(KEY, VALUE));
        store.rejectFromNowOn(sessionExpired(5));

        assertThatThrownBy(unknown::resolve)
                .isInstanceOf(OutcomeUnknownException.class)
                .hasMessageContaining("the session of the write has expired in region 1");
    }

    @Test
    void reportsClosedClient() {
        OutcomeUnknownException unknown = unknown(HANG, () -> db.raw().put(KEY, VALUE));
        db.close();

        assertThatThrownBy(unknown::resolve)
                .isInstanceOf(OutcomeUnknownException.class)
                .hasMessageContaining("the client was closed");
    }

    @Test
    void resolvesAsynchronouslyOnConfiguredExecutor() {
        try (FlareDb client = connect(LONG_TIMEOUT.withExecutor(executor))) {
            expireAfterWrite(HANG);
            AtomicReference<String> ranOn = new AtomicReference<>();

            WriteOutcome resolution =
                    client.raw()
                            .async()
                            .put(KEY, VALUE)
                            .<WriteOutcome>thenApply(done -> new WriteOutcome.NotApplied())
                            .exceptionallyCompose(error -> {
                                recover();
                                return ((OutcomeUnknownException) Futures.unwrap(error))
                                        .resolveAsync()
                                        .whenComplete((r, e) ->
                                                ranOn.set(Thread.currentThread().getName()));
                            })
                            .join();

            assertThat(resolution).isEqualTo(new WriteOutcome.Written());
            assertThat(ranOn).hasValue("my-own-thread");
        }
    }

    @Test
    void allowsBlockingResolveOnConfiguredExecutor() {
        try (FlareDb client = connect(LONG_TIMEOUT.withExecutor(executor))) {
            expireAfterWrite(HANG);

            WriteOutcome resolution =
                    client.raw()
                            .async()
                            .put(KEY, VALUE)
                            .<WriteOutcome>thenApply(done -> new WriteOutcome.NotApplied())
                            .exceptionally(error -> {
                                recover();
                                return ((OutcomeUnknownException) Futures.unwrap(error)).resolve();
                            })
                            .join();

            assertThat(resolution).isEqualTo(new WriteOutcome.Written());
        }
    }

    @Test
    void waitsForAWriteWhoseCallerWasInterrupted() throws Exception {

        store.fromNowOn(HANG);
        OutcomeUnknownException unknown = interrupted(() -> db.cas().put(KEY, 0, VALUE), 1);
        store.fromNowOn(RESPOND);

        Thread.currentThread().interrupt(); // as in the interrupted caller
        WriteOutcome resolution = unknown.resolve();
        assertThat(Thread.interrupted()).isTrue();
        assertThat(resolution).isEqualTo(new WriteOutcome.Swap(new CasResult.Swapped(1)));
    }

    @Test
    void waitsForAnUpdateWhoseCallerWasInterrupted() throws Exception {

        store.cas.put(KEY, new VersionedValue(7, VALUE));
        store.then(RESPOND); // the update's read
        store.fromNowOn(HANG);
        OutcomeUnknownException unknown =
                interrupted(() -> db.cas().update(KEY, Optional::orElseThrow), 1);
        store.fromNowOn(RESPOND);

        assertThat(unknown.resolve()).isEqualTo(new WriteOutcome.Swap(new CasResult.Swapped(8)));
    }

    @Test
    void resolvesOnConfiguredExecutorAfterInterrupt() throws Exception {
        useExecutor();
        store.fromNowOn(HANG);
        OutcomeUnknownException unknown = interrupted(() -> db.cas().put(KEY, 0, VALUE), 1);
        OutcomeUnknownException interruptedResolution = interrupted(unknown::resolve, 0);
        assertThat(resolvingThread(interruptedResolution)).isEqualTo("my-own-thread");

        store.then(RESPOND); // the update's read
        store.fromNowOn(HANG);
        assertThat(resolvingThread(interrupted(() -> db.cas().update(KEY, v -> VALUE), 1)))
                .isEqualTo("my-own-thread");
    }

    @Test
    void resolvesOnConfiguredExecutorAfterFailedResolution() {
        useExecutor();
        OutcomeUnknownException unknown = unknown(HANG, () -> db.raw().put(KEY, VALUE));

        OutcomeUnknownException still = unresolved(() -> joined(unknown.resolveAsync()));
        OutcomeUnknownException again = unresolved(still::resolve);

        assertThat(resolvingThread(again)).isEqualTo("my-own-thread");
    }

    private void useExecutor() {
        db.close();
        db = connect(LONG_TIMEOUT.withExecutor(executor));
    }

    private static <T> T joined(CompletableFuture<T> future) {
        try {
            return future.join();
        } catch (CompletionException e) {
            throw (OutcomeUnknownException) Futures.unwrap(e);
        }
    }

    /**
     * Returns the name of the thread that runs a dependent stage. The store responds only after the
     * stage is attached.
     */
    private String resolvingThread(OutcomeUnknownException unknown) {
        CompletableFuture<String> thread;
        synchronized (store) {
            thread = unknown.resolveAsync().thenApply(r -> Thread.currentThread().getName());
            store.fromNowOn(RESPOND);
        }
        return thread.join();
    }

    /** Interrupts a write after the store has received the given number of write attempts. */
    private OutcomeUnknownException interrupted(Runnable write, int attempts)
            throws InterruptedException {
        AtomicReference<OutcomeUnknownException> thrown = new AtomicReference<>();
        int before = store.ids.size();
        deadlines.hedge();
        Thread caller =
                new Thread(() ->
                        thrown.set(
                                catchThrowableOfType(OutcomeUnknownException.class, write::run)));
        caller.start();
        await().until(() -> store.ids.size() >= before + attempts);
        await().until(() -> caller.getState().name().endsWith("WAITING"));
        caller.interrupt();
        caller.join();
        return thrown.get();
    }

    @Test
    void cannotResolveWithoutResolver() {
        OutcomeUnknownException unknown = new OutcomeUnknownException("it was sent");

        assertThatThrownBy(unknown::resolve)
                .isInstanceOf(OutcomeUnknownException.class)
                .hasMessage("the outcome cannot be resolved: it was sent");
    }
}
