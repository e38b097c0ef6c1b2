package io.flaredb.client.internal.transport;

import io.flaredb.net.connect.TlsFailure;
import io.flaredb.net.connect.UserBinding;
import io.grpc.CallCredentials;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.ForwardingClientCall.SimpleForwardingClientCall;
import io.grpc.ForwardingClientCallListener.SimpleForwardingClientCallListener;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.SecurityLevel;
import io.grpc.Status;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Adds the client's token to the calls of one channel, and makes their denials retryable once the
 * token or certificate has been replaced. Thread-safe.
 *
 * <p>A channel keeps the identity that it started with. {@link ChannelPool} replaces the channel
 * when the identity changes, because a certificate is presented only once per connection and a
 * token only once per stream. See {@link UserBinding} for why the user must stay the same.
 */
final class IdentityInterceptor implements ClientInterceptor {
    /** The status of a request that was denied for a token or certificate that is now replaced. */
    static final Status OUTDATED =
            Status.UNAUTHENTICATED.withDescription(
                    "denied the previous token or certificate of this client");

    private static final Metadata.Key<String> AUTHORIZATION =
            Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);

    private final ClientIdentity identity;
    private final ClientIdentity.Snapshot snapshot;
    private final @Nullable CallCredentials bearerToken;

    IdentityInterceptor(ClientIdentity identity) {
        this.identity = identity;
        this.snapshot = identity.current();
        String token = snapshot.token();
        this.bearerToken = token == null ? null : new BearerToken(token);
    }

    /** Returns whether the channel has the identity that the client last read. */
    boolean isCurrent() {
        return snapshot == identity.current();
    }

    /** Returns {@link #OUTDATED} instead of a denial that a new channel may not receive. */
    Status checkDenial(Status status) {
        boolean denied = ErrorClassifier.isDenial(status) || TlsFailure.of(status) != null;
        return denied && identity.isOutdated(snapshot) ? OUTDATED : status;
    }

    @Override
    public <Q, R> ClientCall<Q, R> interceptCall(
            MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
        if (!identity.canChange()) {
            return next.newCall(method, options);
        }
        CallOptions authenticated =
                bearerToken == null ? options : options.withCallCredentials(bearerToken);
        return new SimpleForwardingClientCall<>(next.newCall(method, authenticated)) {
            @Override
            public void start(Listener<R> listener, Metadata headers) {
                UserBinding.put(headers, identity.user());
                super.start(
                        new SimpleForwardingClientCallListener<>(listener) {
                            @Override
                            public void onHeaders(Metadata response) {
                                String user = UserBinding.userIn(response);
                                if (user != null) {
                                    identity.bind(user);
                                }
                                super.onHeaders(response);
                            }

                            @Override
                            public void onClose(Status status, Metadata trailers) {
                                super.onClose(checkDenial(status), trailers);
                            }
                        },
                        headers);
            }
        };
    }

    private static final class BearerToken extends CallCredentials {
        private final String token;

        BearerToken(String token) {
            this.token = token;
        }

        @Override
        public void applyRequestMetadata(
                RequestInfo request, Executor executor, MetadataApplier applier) {
            if (request.getSecurityLevel() != SecurityLevel.PRIVACY_AND_INTEGRITY) {
                applier.fail(
                        Status.UNAUTHENTICATED.withDescription(
                                "the connection is not encrypted, so the token was not sent"));
                return;
            }
            Metadata headers = new Metadata();
            headers.put(AUTHORIZATION, "Bearer " + token);
            applier.apply(headers);
        }
    }
}
