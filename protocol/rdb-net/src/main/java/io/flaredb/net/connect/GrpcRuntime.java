package io.flaredb.net.connect;

import io.grpc.LoadBalancerRegistry;
import io.grpc.NameResolver;
import io.grpc.internal.DnsNameResolverProvider;
import io.grpc.internal.GrpcUtil;
import io.grpc.internal.PickFirstLoadBalancerProvider;
import org.jspecify.annotations.Nullable;

/**
 * Adapts to the gRPC library that the application supplies. gRPC finds its resolver and its load
 * balancer through service files, which overwrite each other if the application is packed into one
 * jar. Thread-safe.
 */
public final class GrpcRuntime {
    /** The first version with the event loops of Netty 4.2. */
    private static final int MIN_MINOR_VERSION = 83;

    private GrpcRuntime() {}

    /** Returns why the client cannot use this version of gRPC, or null if it can. */
    public static @Nullable String findProblem() {
        String version = GrpcUtil.getGrpcBuildVersion().getImplementationVersion();
        return version.startsWith("1.")
                        && Integer.parseInt(version.split("\\D")[1]) < MIN_MINOR_VERSION
                ? "the application has gRPC %s, but the client requires 1.%d or newer; upgrade gRPC, or depend on io.flaredb:rdb-client-shaded instead of rdb-client"
                        .formatted(version, MIN_MINOR_VERSION)
                : null;
    }

    static NameResolver.Factory defaultResolver() {
        return new DnsNameResolverProvider();
    }

    /**
     * Registers gRPC's default load balancer if its service file was lost. A channel can take a
     * load balancer only from the global registry. An intact registry is not changed.
     */
    static void restoreDefaultLoadBalancer() {
        LoadBalancerRegistry registry = LoadBalancerRegistry.getDefaultRegistry();
        if (registry.getProvider("pick_first") == null) {
            registry.register(new PickFirstLoadBalancerProvider());
        }
    }
}
