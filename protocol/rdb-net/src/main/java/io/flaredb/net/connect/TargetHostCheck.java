package io.flaredb.net.connect;

import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;

/**
 * Rejects calls that were meant for another store. They arrive when this store has taken over the
 * former IP address of that store. The rejection makes the caller's {@link HostResolver} resolve
 * the name again. Calls that name no host are accepted. Thread-safe.
 */
public final class TargetHostCheck implements ServerInterceptor {
    /** The request header with the host name that the caller resolved. */
    static final Metadata.Key<String> TARGET_HOST =
            Metadata.Key.of("flaredb-target-host", Metadata.ASCII_STRING_MARSHALLER);

    /** The trailer of a rejection, with the host that the server advertises. */
    static final Metadata.Key<String> ACTUAL_HOST =
            Metadata.Key.of("flaredb-actual-host", Metadata.ASCII_STRING_MARSHALLER);

    private final String host;

    /** Creates the check for a store that advertises this host. */
    public TargetHostCheck(String host) {
        this.host = host;
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
        String target = headers.get(TARGET_HOST);
        if (target == null || target.equalsIgnoreCase(host)) {
            return next.startCall(call, headers);
        }
        Metadata trailers = new Metadata();
        trailers.put(ACTUAL_HOST, host);
        call.close(rejection(host), trailers);
        return new ServerCall.Listener<>() {};
    }

    static Status rejection(String actualHost) {
        return Status.UNAVAILABLE.withDescription(
                "its name resolves to the IP address of " + actualHost);
    }
}
