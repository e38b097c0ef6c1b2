package io.flaredb.client.internal.remote;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasResult;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.scripted.ScriptedServer;
import io.flaredb.client.scripted.ScriptedStore.Step;
import io.flaredb.client.scripted.SingleStoreFixture;
import io.flaredb.net.connect.ConnectionRejection;
import io.flaredb.net.flow.CongestionWindow;
import io.flaredb.proto.kv.RequestId;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.ServerInterceptors;
import io.grpc.Status;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A write whose call fails is retried, rejected, or reported with an unknown outcome. */
@Execution(ExecutionMode.CONCURRENT) // the tests mostly wait for timeouts
class WriteOutcomeTest extends SingleStoreFixture {
    @Test
    void sendsWriteWhenStoreBecomesReachable() {
        storeServer.stop();

        CompletableFuture<Void> put = db.raw().async().put(KEY, VALUE);
        await().until(() -> placement.lookups.get() >= 3); // several attempts have failed
        assertThat(put).isNotDone();
        storeServer.restart();

        put.join();
        assertThat(store.raw).containsEntry(KEY, VALUE);
        assertThat(store.calls()).isEqualTo(1);
    }

    @Test
    void failsAsUnavailableWhenStoreIsUnreachable() {
        storeServer.stop();

        assertThat(expired(() -> db.raw().put(KEY, VALUE)))
                .isInstanceOf(UnavailableException.class)
                .hasMessage(
                        "store 1 at "
                                + storeServer.address()
                                + " cannot be reached: connection refused (gave up after 30 s)");
    }

    @ParameterizedTest
    @EnumSource(
            value = Status.Code.class,
            names = {
                "OK",
                "INVALID_ARGUMENT",
                "FAILED_PRECONDITION",
                "UNIMPLEMENTED",
                "PERMISSION_DENIED",
                "UNAUTHENTICATED"
            },
            mode = EnumSource.Mode.EXCLUDE)
    void retriesSentWriteWithSameRequestId(Status.Code code) {
        store.then(new Step.ApplyAndFail(code.toStatus().withDescription("lost")));

        assertThat(db.cas().put(KEY, 0, VALUE)).isEqualTo(new CasResult.Swapped(1));

        assertThat(store.ids).hasSize(2).containsOnly(store.ids.get(0));
    }

    @Test
    void reportsUnknownOutcomeWhenEveryResponseIsLost() {
        store.fromNowOn(new Step.ApplyAndFail(Status.INTERNAL.withDescription("lost")));

        assertThat(expired(() -> db.raw().put(KEY, VALUE)))
                .isInstanceOf(OutcomeUnknownException.class)
                .hasMessage(
                        "the write was sent and may have happened, or may still happen: store 1"
                                + " at "
                                + storeServer.address()
                                + " failed: INTERNAL: lost (gave up after 30 s)");
    }

    @Test
    void retriesWriteWhenConnectionFails() {
        store.then(new Step.ApplyAndHang());
        CompletableFuture<CasResult> put = db.cas().async().put(KEY, 0, VALUE);
        await().until(() -> store.calls() >= 1);

        storeServer.stop();
        storeServer.restart();

        assertThat(put.join()).isEqualTo(new CasResult.Swapped(1));
    }

    @Test
    void reportsUnknownOutcomeWhenWriteTimesOut() {
        db.raw().get(KEY); // opens the connection
        store.hangFromNowOn();

        assertThatThrownBy(() -> shortTimeoutClient().cas().put(KEY, 0, VALUE))
                .isInstanceOf(OutcomeUnknownException.class)
                .hasMessageContaining("has not responded");
        assertThat(store.ids).extracting(RequestId::getSequence).containsOnly(1L);
    }

    @Test
    void retriesLargeWriteAfterPushback() {
        Bytes large = Bytes.wrap(new byte[CongestionWindow.LARGE_BYTES]);
        store.then(new Step.Pushback(), new Step.Pushback());

        assertThat(db.cas().put(KEY, 0, large)).isEqualTo(new CasResult.Swapped(1));
        assertThat(store.streams).hasValue(0); // a large request would block or break the stream

        store.fromNowOn(new Step.Pushback());
        assertUnavailable(
                () -> db.raw().put(KEY, large),
                "is busy: the store is receiving too many requests [message_memory]");
    }

    @ParameterizedTest
    @ValueSource(ints = {1, CongestionWindow.LARGE_BYTES}) // on the batch stream, and unary
    void failsAsUnavailableAtTheConnectionLimit(int valueBytes) {
        ServerInterceptor full =
                new ServerInterceptor() {
                    @Override
                    public <Q, R> ServerCall.Listener<Q> interceptCall(
                            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
                        call.close(
                                Status.RESOURCE_EXHAUSTED.withDescription("too many connections"),
                                ConnectionRejection.trailers());
                        return new ServerCall.Listener<>() {};
                    }
                };
        storeServer.close();
        storeServer =
                ScriptedServer.start(
                        () -> ServerInterceptors.intercept(store, full),
                        () -> ServerInterceptors.intercept(store.internalService(), full));
        placement.everythingOn(storeServer.address());

        assertUnavailable(
                () -> db.raw().put(KEY, Bytes.wrap(new byte[valueBytes])), "too many connections");
    }

    @Test
    void doesNotRetryInvalidWrite() {
        store.then(new Step.Fail(Status.INVALID_ARGUMENT.withDescription("value is odd")));

        assertThatThrownBy(() -> db.raw().put(KEY, VALUE))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessage("value is odd");
        assertThat(store.calls()).isEqualTo(1);
    }

    @Test
    void reportsStoresRejectionReason() {
        store.then(new Step.Fail(Status.FAILED_PRECONDITION.withDescription("store is read-only")));

        assertThatThrownBy(() -> db.raw().put(KEY, VALUE))
                .isInstanceOf(RequestRejectedException.class)
                .hasMessage(
                        "store 1 at "
                                + storeServer.address()
                                + " rejected the request: store is read-only");
        assertThat(store.calls()).isEqualTo(1);
    }

    @Test
    void reportsServerThatIsNotAStore() {
        placement.everythingOn(placementServer.address()); // it has no key-value service

        assertUnavailable(
                () -> db.raw().put(KEY, VALUE),
                placementServer.address(),
                "does not serve the key-value API");
    }
}
