package io.flaredb.rpc.auth;

import io.grpc.ClientInterceptor;
import io.grpc.Metadata;
import io.grpc.stub.MetadataUtils;

/**
 * The header in which a node names the user whose call it forwards. The next node checks that
 * user's permissions again. Key-value requests use {@code RegionContext.on_behalf_of} instead,
 * because the requests of many users share one stream.
 */
public final class OnBehalfOf {
    static final Metadata.Key<String> HEADER =
            Metadata.Key.of("flaredb-on-behalf-of", Metadata.ASCII_STRING_MARSHALLER);

    private OnBehalfOf() {}

    /** Returns an interceptor that names the caller in outgoing calls, if the caller is a user. */
    public static ClientInterceptor caller(CallerIdentity caller) {
        Metadata headers = new Metadata();
        if (caller.kind() == CallerIdentity.Kind.USER) {
            headers.put(HEADER, caller.name());
        }
        return MetadataUtils.newAttachHeadersInterceptor(headers);
    }
}
