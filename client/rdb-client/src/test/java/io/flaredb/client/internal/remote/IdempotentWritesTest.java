package io.flaredb.client.internal.remote;

import static io.flaredb.client.scripted.ScriptedSessionTable.sessionExpired;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CasResult;
import io.flaredb.client.FlareDb;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.session.ClientSession;
import io.flaredb.client.internal.transport.CallFailedException;
import io.flaredb.client.scripted.ReplicatedFixture;
import io.flaredb.client.scripted.ScriptedStore;
import io.flaredb.client.scripted.ScriptedStore.Step;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.StoreNotWritable;
import io.grpc.Status;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** A write that may have been sent is retried with the same request ID and applied once. */
class IdempotentWritesTest extends ReplicatedFixture {
    private static final Step LOST = new Step.ApplyAndFail(Status.UNAVAILABLE);

    private static final RegionError DISK_FULL =
            RegionError.newBuilder()
                    .setStoreNotWritable(StoreNotWritable.newBuilder().setReason("disk full"))
                    .build();

    private static List<Long> sequences(ScriptedStore store) {
        return store.ids.stream().map(RequestId::getSequence).toList();
    }

    @Test
    void retriesWriteWhoseResponseIsLost() {
        second.rejectFromNowOn(null); // either replica may receive the retry
        third.rejectFromNowOn(null);
        store.then(LOST);

        assertThat(db.cas().put(KEY, 0, VALUE)).isEqualTo(new CasResult.Swapped(1));

        assertThat(store.cas).containsEntry(KEY, new VersionedValue(1, VALUE));
        assertThat(Stream.of(store, second, third).flatMap(s -> s.ids.stream()))
                .hasSize(2)
                .containsOnly(store.ids.get(0));
    }

    @Test
    void hedgesUnansweredWriteToAnotherStore() {
        hedgeNextRequest();
        store.hangFromNowOn();
        second.rejectFromNowOn(null);

        assertThat(db.cas().put(KEY, 0, VALUE)).isEqualTo(new CasResult.Swapped(1));

        await().until(() -> !store.ids.isEmpty());
        assertThat(second.ids).last().isEqualTo(store.ids.get(0));
    }

    @Test
    void assignsRequestIdToEveryKindOfWrite() {
        db.raw().put(KEY, VALUE);
        db.raw().delete(KEY);
        db.raw().batchPut(Map.of(KEY, VALUE));
        db.cas().put(KEY, 0, VALUE);
        db.cas().delete(KEY, 1);
        db.cas().batch(List.of(CasOperation.check(KEY, 0)));
        db.raw().stale().put(KEY, VALUE);

        assertThat(sequences(store)).containsExactly(1L, 2L, 3L, 4L, 5L, 6L, 7L);
        assertThat(store.ids)
                .extracting(RequestId::getClientId)
                .containsOnly(store.ids.get(0).getClientId());
        assertThat(store.ids).allMatch(id -> id.getLowestInFlight() == id.getSequence());
    }

    @Test
    void holdsLowestInFlightWhileWriteIsPending() {
        CompletableFuture<Void> release = new CompletableFuture<>();
        store.then(new Step.RespondAfter(release));
        CompletableFuture<Void> pending = db.raw().async().put(KEY, VALUE);
        await().until(() -> store.calls() >= 1);

        db.raw().put(Bytes.utf8("other"), VALUE);

        assertThat(store.ids.get(1).getSequence()).isEqualTo(2);
        assertThat(store.ids.get(1).getLowestInFlight()).isEqualTo(1);
        release.complete(null);
        pending.join();
        db.raw().put(Bytes.utf8("third"), VALUE);
        assertThat(Stream.of(store, second, third).flatMap(s -> s.ids.stream()))
                .filteredOn(id -> id.getSequence() == 3)
                .extracting(RequestId::getLowestInFlight)
                .containsOnly(3L);
    }

    @Test
    void usesNewRequestIdWhenSessionExpiresBeforeWriteIsApplied() {
        store.then(
                new Step.Reject(notLeader(0)), new Step.Reject(sessionExpired(Long.MAX_VALUE / 2)));
        second.rejectFromNowOn(notLeader(1));
        third.rejectFromNowOn(notLeader(1));

        db.raw().put(KEY, VALUE);

        RequestId before = store.ids.get(0);
        RequestId after = store.ids.get(store.ids.size() - 1);
        assertThat(store.raw).containsEntry(KEY, VALUE);
        assertThat(after.getClientId()).isNotEqualTo(before.getClientId());
        assertThat(after.getSessionStartMs()).isEqualTo(Long.MAX_VALUE / 2);
        assertThat(before.getSessionStartMs()).isLessThan(Long.MAX_VALUE / 2);
    }

    @Test
    void reportsUnknownOutcomeWhenSessionExpiresAfterLostResponse() {
        second.rejectFromNowOn(sessionExpired(0));
        third.rejectFromNowOn(sessionExpired(0));
        store.then(LOST);

        assertThatThrownBy(() -> db.raw().put(KEY, VALUE))
                .isInstanceOf(OutcomeUnknownException.class)
                .hasMessageContaining("may have happened")
                .hasMessageContaining(
                        "reports that the session of the write has expired in region 1")
                .satisfies(unknown ->
                        assertThatThrownBy(((OutcomeUnknownException) unknown)::resolve)
                                .hasMessageContaining("cannot be resolved"));

        assertThat(store.ids).hasSize(1);
        second.rejectFromNowOn(null);
        third.rejectFromNowOn(null);
        db.raw().put(KEY, VALUE); // with a new request ID
    }

    @Test
    void messageOfAFailedAttemptMakesNoClaimAboutTheWrite() {
        var status =
                Status.FAILED_PRECONDITION.withDescription(
                        "the request had no effect: it is too late");

        assertThat(new CallFailedException(status, true).describe())
                .endsWith("FAILED_PRECONDITION: it is too late");
    }

    @Test
    void reportsUnknownOutcomeWhenRetryIsRejectedAfterLostResponse() {
        second.rejectFromNowOn(DISK_FULL);
        third.rejectFromNowOn(DISK_FULL);
        store.then(LOST);

        assertThatThrownBy(() -> db.raw().put(KEY, VALUE))
                .isInstanceOf(OutcomeUnknownException.class)
                .hasMessageContaining("may have happened")
                .hasMessageContaining("rejects writes: disk full");
    }

    @ParameterizedTest
    @MethodSource("writes")
    void reportsRejectionWhenSupersededAttemptIsAlsoRejected(
            Function<FlareDb, CompletableFuture<?>> write) {
        assertThat(rejectFirstAttemptAfterHedge(write))
                .failsWithin(LONG_TIMEOUT.timeout())
                .withThrowableThat()
                .withCauseInstanceOf(RequestRejectedException.class);
    }

    @ParameterizedTest
    @MethodSource("writes")
    void rejectionOfSupersededAttemptDoesNotResolveLostAttempt(
            Function<FlareDb, CompletableFuture<?>> write) {
        second.then(LOST);
        third.then(LOST);

        assertThat(rejectFirstAttemptAfterHedge(write))
                .failsWithin(LONG_TIMEOUT.timeout())
                .withThrowableThat()
                .withCauseInstanceOf(OutcomeUnknownException.class);
    }

    /** Returns one write that uses the batch stream and one that uses a unary RPC. */
    static List<Function<FlareDb, CompletableFuture<?>>> writes() {
        return List.of(
                client -> client.cas().async().put(KEY, 0, VALUE),
                client -> client.raw().async().batchPut(Map.of(KEY, VALUE)));
    }

    /**
     * The leader rejects the first attempt only after a hedged attempt has reached another store.
     */
    private CompletableFuture<?> rejectFirstAttemptAfterHedge(
            Function<FlareDb, CompletableFuture<?>> write) {
        hedgeNextRequest();
        CompletableFuture<Void> late = new CompletableFuture<>();
        store.then(new Step.RejectAfter(late, notLeader(0)));
        Stream.of(store, second, third).forEach(each -> each.rejectFromNowOn(DISK_FULL));

        CompletableFuture<?> running = write.apply(db);
        await().atMost(LONG_TIMEOUT.timeout())
                .until(() -> store.calls() > 0 && second.calls() + third.calls() > 0);
        late.complete(null);
        return running;
    }

    @Test
    void reportsRejectionWhenNoAttemptWasApplied() {
        store.then(new Step.Reject(sessionExpired(0)), new Step.Reject(DISK_FULL));

        assertThatThrownBy(() -> db.raw().put(KEY, VALUE))
                .isInstanceOf(RequestRejectedException.class)
                .hasMessageEndingWith("rejects writes: disk full");
    }

    @Test
    void returnsCurrentValueOfRetriedConflict() {
        store.cas.put(KEY, new VersionedValue(10, VALUE));
        second.rejectFromNowOn(null);
        third.rejectFromNowOn(null);
        store.then(LOST);

        assertThat(db.cas().put(KEY, 5, Bytes.utf8("w")))
                .isEqualTo(new CasResult.Conflict(10, Optional.of(VALUE)));

        assertThat(Stream.of(store, second, third).flatMap(s -> s.ids.stream()))
                .extracting(RequestId::getSequence)
                .containsExactlyInAnyOrder(1L, 1L, 2L);
    }

    @Test
    void retriesConflictUntilStoreReturnsValue() {
        db.cas().put(KEY, 0, VALUE);
        store.fromNowOn(new Step.RespondWithoutValue());
        CompletableFuture<CasResult> conflict = db.cas().async().put(KEY, 7, VALUE);
        await().until(() -> store.calls() > 5);
        store.fromNowOn(new Step.Respond());

        assertThat(conflict.join()).isEqualTo(new CasResult.Conflict(1, Optional.of(VALUE)));
    }

    @Test
    void doesNotReissueConflictOnMissingKey() {
        second.rejectFromNowOn(null);
        third.rejectFromNowOn(null);
        store.then(LOST);

        assertThat(db.cas().put(KEY, 5, VALUE))
                .isEqualTo(new CasResult.Conflict(0, Optional.empty()));

        assertThat(Stream.of(store, second, third).mapToInt(ScriptedStore::calls).sum())
                .isEqualTo(2);
    }

    @Test
    void startsNewSessionWhenWriteRemainsUnresolved() {
        second.rejectFromNowOn(DISK_FULL);
        third.rejectFromNowOn(DISK_FULL);
        store.then(LOST);
        assertThatThrownBy(() -> db.raw().put(KEY, VALUE))
                .isInstanceOf(OutcomeUnknownException.class);
        second.rejectFromNowOn(notLeader(1));
        third.rejectFromNowOn(notLeader(1));
        long client = store.ids.get(0).getClientId();
        db.raw().put(KEY, VALUE);
        int before = store.ids.size();

        for (int batch = 0; batch < ClientSession.WINDOW / 512; batch++) {
            CompletableFuture.allOf(
                            Stream.generate(() -> db.raw().async().put(KEY, VALUE))
                                    .limit(512)
                                    .toArray(CompletableFuture<?>[]::new))
                    .join();
        }

        List<RequestId> ids = store.ids.subList(before, store.ids.size());
        assertThat(ids)
                .filteredOn(id -> id.getClientId() == client)
                .isNotEmpty()
                .allMatch(id ->
                        id.getLowestInFlight() == 1 && id.getSequence() < ClientSession.WINDOW);
        assertThat(ids).filteredOn(id -> id.getClientId() != client).isNotEmpty();
    }

    @Test
    void reportsNoEffectWhenSessionExpiresAndTheEarlierAttemptIsRejectedLater() {
        hedgeNextRequest();
        CompletableFuture<Void> late = new CompletableFuture<>();
        store.then(new Step.RejectAfter(late, notLeader(0)));
        second.rejectFromNowOn(sessionExpired(0));
        third.rejectFromNowOn(sessionExpired(0));
        CompletableFuture<Void> write = db.raw().async().put(KEY, VALUE);
        await().until(() -> second.calls() + third.calls() > 0);
        store.rejectFromNowOn(notLeader(2));
        late.complete(null);

        assertThatThrownBy(write::join).hasCauseInstanceOf(UnavailableException.class);
    }
}
