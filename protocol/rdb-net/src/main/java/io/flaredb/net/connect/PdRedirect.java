package io.flaredb.net.connect;

import io.grpc.Channel;
import io.grpc.ClientInterceptors;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.MetadataUtils;
import org.jspecify.annotations.Nullable;

/**
 * Defines how a server redirects a call to the leader of the placement driver (PD). A redirected
 * call had no effect. See pdpb.proto.
 */
public final class PdRedirect {
    /** The request header of a caller that follows redirects. Its value is ignored. */
    public static final Metadata.Key<String> NO_FORWARD =
            Metadata.Key.of("flaredb-no-forward", Metadata.ASCII_STRING_MARSHALLER);

    private static final Metadata.Key<String> LEADER =
            Metadata.Key.of("flaredb-pd-leader", Metadata.ASCII_STRING_MARSHALLER);

    private PdRedirect() {}

    /** Returns a view of a channel whose calls are redirected instead of forwarded. */
    public static Channel withoutForwarding(Channel channel) {
        Metadata headers = new Metadata();
        headers.put(NO_FORWARD, "1");
        return ClientInterceptors.intercept(
                channel, MetadataUtils.newAttachHeadersInterceptor(headers));
    }

    /**
     * Returns the error with which a server rejects a call that only the leader can serve.
     *
     * @param leaderAddress the leader's {@code host:port}, or empty if it is unknown
     */
    public static StatusRuntimeException to(String leaderAddress, String description) {
        Metadata trailers = new Metadata();
        trailers.put(LEADER, leaderAddress);
        return Status.UNAVAILABLE.withDescription(description).asRuntimeException(trailers);
    }

    /**
     * Returns the leader's address from the trailers of a failed call.
     *
     * @return an empty string if the leader is unknown, or null if the call was not redirected
     */
    public static @Nullable String leaderIn(@Nullable Metadata trailers) {
        return trailers == null ? null : trailers.get(LEADER);
    }
}
