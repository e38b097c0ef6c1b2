package io.flaredb.rpc.auth;

import io.grpc.CallCredentials;
import io.grpc.ChannelCredentials;
import io.grpc.ClientInterceptor;
import io.grpc.CompositeChannelCredentials;
import io.grpc.Metadata;
import io.grpc.stub.MetadataUtils;
import java.util.concurrent.Executor;

/**
 * The headers in which a node names the user and the token of a call that it forwards. The next
 * node checks that token and the user's permissions again. Key-value requests use {@code
 * RegionContext.on_behalf_of} instead, because the requests of many users share one stream.
 */
public final class OnBehalfOf {
    static final Metadata.Key<String> HEADER =
            Metadata.Key.of("flaredb-on-behalf-of", Metadata.ASCII_STRING_MARSHALLER);
    static final Metadata.Key<String> TOKEN_ID_HEADER =
            Metadata.Key.of("flaredb-on-behalf-of-token-id", Metadata.ASCII_STRING_MARSHALLER);

    private OnBehalfOf() {}

    /** Returns an interceptor that names the caller in outgoing calls, if the caller is a user. */
    public static ClientInterceptor caller(CallerIdentity caller) {
        return MetadataUtils.newAttachHeadersInterceptor(headers(caller));
    }

    /** Returns credentials with which a node makes every call as the caller, if that is a user. */
    public static ChannelCredentials caller(CallerIdentity caller, ChannelCredentials node) {
        if (caller.kind() != CallerIdentity.Kind.USER) {
            return node;
        }
        return CompositeChannelCredentials.create(
                node,
                new CallCredentials() {
                    @Override
                    public void applyRequestMetadata(
                            RequestInfo request, Executor executor, MetadataApplier applier) {
                        applier.apply(headers(caller));
                    }
                });
    }

    private static Metadata headers(CallerIdentity caller) {
        Metadata headers = new Metadata();
        if (caller.kind() == CallerIdentity.Kind.USER) {
            headers.put(HEADER, caller.name());
            if (!caller.tokenId().isEmpty()) {
                headers.put(TOKEN_ID_HEADER, caller.tokenId());
            }
        }
        return headers;
    }
}
