package io.flaredb.client.internal.remote;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.FlareDb;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.scripted.ScriptedServer;
import io.flaredb.client.scripted.ScriptedStore;
import io.flaredb.client.scripted.SingleStoreFixture;
import io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.ServerInterceptors;
import io.grpc.Status;
import io.grpc.TlsChannelCredentials;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Authentication and authorization failures are definite rejections. */
class AccessDeniedTest extends SingleStoreFixture {
    @ParameterizedTest
    @EnumSource(names = {"PERMISSION_DENIED", "UNAUTHENTICATED"})
    void doesNotRetryDeniedWrite(Status.Code code) {
        store.fromNowOn(new ScriptedStore.Step.Fail(code.toStatus().withDescription("denied")));

        assertRejected(() -> db.raw().put(KEY, VALUE));
        assertRejected(() -> db.raw().batchPut(Map.of(KEY, VALUE)));
        assertThat(store.calls()).isEqualTo(2);
    }

    @Test
    void rejectsWriteWhenStoreDeniesTheStream() {
        intercept(
                new ServerInterceptor() {
                    @Override
                    public <Q, R> ServerCall.Listener<Q> interceptCall(
                            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
                        call.close(
                                Status.UNAUTHENTICATED.withDescription("denied"), new Metadata());
                        return new ServerCall.Listener<>() {};
                    }
                });

        assertRejected(() -> db.raw().put(KEY, VALUE));
    }

    @Test
    void reportsUnknownOutcomeWhenAccessIsRevokedOnAnAcceptedStream() {
        AtomicBoolean revoked = new AtomicBoolean();
        intercept(
                new ServerInterceptor() {
                    @Override
                    public <Q, R> ServerCall.Listener<Q> interceptCall(
                            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
                        if (revoked.get()) {
                            call.close(Status.PERMISSION_DENIED, new Metadata());
                            return new ServerCall.Listener<>() {};
                        }
                        return next.startCall(
                                new SimpleForwardingServerCall<>(call) {
                                    @Override
                                    public void sendMessage(R response) {
                                        revoked.set(true);
                                        close(Status.PERMISSION_DENIED, new Metadata());
                                    }
                                },
                                headers);
                    }
                });

        assertThatThrownBy(() -> db.raw().put(KEY, VALUE))
                .isInstanceOf(OutcomeUnknownException.class);
        assertThat(store.raw).containsEntry(KEY, VALUE);
    }

    @Test
    void reportsUnknownOutcomeWhenTheRetryOfASentWriteIsDenied() {
        store.then(new ScriptedStore.Step.ApplyAndFail(Status.UNAVAILABLE));
        store.fromNowOn(new ScriptedStore.Step.Fail(Status.UNAUTHENTICATED));

        assertThatThrownBy(() -> db.raw().async().put(KEY, VALUE).join())
                .cause()
                .isInstanceOf(OutcomeUnknownException.class)
                .hasCauseInstanceOf(AccessDeniedException.class);
    }

    @Test
    void doesNotFallBackToPlaintextWithTlsCredentials() {
        try (FlareDb tls = connect(LONG_TIMEOUT.withCredentials(TlsChannelCredentials.create()))) {
            assertThatThrownBy(() -> tls.raw().put(KEY, VALUE))
                    .isInstanceOf(AccessDeniedException.class)
                    .hasMessageContaining("does not use TLS");
        }
        assertThat(store.calls()).isZero();
    }

    private void intercept(ServerInterceptor interceptor) {
        storeServer.close();
        storeServer =
                ScriptedServer.start(
                        () -> ServerInterceptors.intercept(store, interceptor),
                        () -> ServerInterceptors.intercept(store.internalService(), interceptor));
        placement.everythingOn(storeServer.address());
    }

    private static void assertRejected(Runnable write) {
        assertThatThrownBy(write::run)
                .isInstanceOf(AccessDeniedException.class)
                .hasMessageContaining("denied");
    }
}
