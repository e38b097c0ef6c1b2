package io.flaredb.etcd;

import io.flaredb.bytes.internal.Namespace;
import io.flaredb.etcd.auth.Passwords;
import io.flaredb.etcd.gateway.GatewayLimits;
import io.flaredb.etcd.gateway.JsonGateway;
import io.flaredb.etcd.lock.EtcdElectionService;
import io.flaredb.etcd.lock.EtcdLockService;
import io.flaredb.etcd.lock.RecipeRunner;
import io.flaredb.etcd.monitor.EtcdMetrics;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdMemory;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.proto.Retention;
import io.flaredb.etcd.service.AutoCompactor;
import io.flaredb.etcd.service.CallBinder;
import io.flaredb.etcd.service.EtcdAuthService;
import io.flaredb.etcd.service.EtcdAuthenticator;
import io.flaredb.etcd.service.EtcdClusterService;
import io.flaredb.etcd.service.EtcdKvService;
import io.flaredb.etcd.service.EtcdLeaderMover;
import io.flaredb.etcd.service.EtcdLeaseService;
import io.flaredb.etcd.service.EtcdMaintenanceService;
import io.flaredb.etcd.service.EtcdSnapshotSender;
import io.flaredb.etcd.service.KeySpaceClient;
import io.flaredb.etcd.service.StreamTerminator;
import io.flaredb.etcd.service.WatchRejector;
import io.flaredb.etcd.watch.EtcdWatchDispatcher;
import io.flaredb.etcd.watch.EtcdWatchLimits;
import io.flaredb.etcd.watch.EtcdWatchService;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.tls.TlsFiles;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.SecondaryPort;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.decoding.DecodingLimits;
import io.flaredb.rpc.monitor.RpcMetrics;
import io.flaredb.server.StoreNode;
import io.flaredb.server.StoreServer;
import io.grpc.BindableService;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Serves one etcd key space on its own port, through a store of this process. Thread-safe. */
public final class EtcdServer implements AutoCloseable {
    /** The name of a key space for which the operator has chosen none. */
    public static final String DEFAULT_NAME = "default";

    private static final Logger LOG = LoggerFactory.getLogger(EtcdServer.class);

    private static final Duration STOP_GRACE = Duration.ofSeconds(2);
    private static final Duration SPLIT_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration SPLIT_RETRY_DELAY = Duration.ofMillis(500);

    private final StoreNode node;
    private final Namespace namespace;
    private final KeySpaceClient keySpace;
    private final StreamTerminator terminator;
    private final EtcdWatchDispatcher watches;
    private final RecipeRunner recipes;
    private final EtcdMetrics metrics;
    private final EtcdAuthService auth;
    private final WatchRejector watchRejector;
    private final SecondaryPort server;
    private final @Nullable AutoCompactor compactor;
    private final CompletableFuture<Boolean> isolated = new CompletableFuture<>();

    private EtcdServer(
            StoreServer store,
            String name,
            HostAndPort address,
            EtcdServerOptions options,
            GatewayLimits gatewayLimits) {
        TlsFiles tls = options.tls();
        node = store.node();
        namespace = namespaceOf(name);
        keySpace = new KeySpaceClient(node, namespace, options.limits(), tls != null);
        CallBinder binder =
                new CallBinder(
                        store.rpc().loops()::current, store.responseBudget(), options.limits());
        EtcdClusterService members = new EtcdClusterService(store, keySpace, binder);
        terminator = new StreamTerminator(keySpace, store.options().watchLimits().maxWatches());
        watches =
                new EtcdWatchDispatcher(
                        keySpace,
                        node.watches().resources(),
                        EtcdWatchLimits.DEFAULT,
                        terminator::hasLostQuorum);
        EtcdKvService kv = new EtcdKvService(keySpace, binder, EtcdMemory.PAGES);
        EtcdLeaseService leases = new EtcdLeaseService(keySpace, binder);
        recipes = new RecipeRunner(kv, leases, watches);
        ServerEnvironment environment = store.options().environment();
        var snapshots =
                new EtcdSnapshotSender(
                        keySpace, node.engine(), environment.accessControl().audit());
        var passwords = new Passwords(keySpace.scheduler().virtualThreads("etcd-login"));
        auth = new EtcdAuthService(keySpace, binder, passwords);
        var mover = new EtcdLeaderMover(node, keySpace, environment.accessControl().audit());
        watchRejector = new WatchRejector(keySpace.access());
        List<BindableService> services =
                Stream.of(
                                kv,
                                members,
                                new EtcdMaintenanceService(keySpace, binder, snapshots, mover),
                                auth,
                                leases,
                                new EtcdLockService(recipes),
                                new EtcdElectionService(recipes),
                                new EtcdWatchService(watches, EtcdMemory.WATCH_REQUESTS))
                        .map(terminator::guard)
                        .map(service ->
                                store.admission()
                                        .guard(service, EtcdError.TOO_MANY_REQUESTS.status()))
                        .map(watchRejector::guard)
                        .toList();
        EtcdAuthenticator authenticator = new EtcdAuthenticator(keySpace);
        metrics =
                new EtcdMetrics(
                        keySpace, node.engine(), terminator::hasLostQuorum, watches::watcherCount);
        RpcMetrics calls = new RpcMetrics(environment.meterRegistry(), metrics.newCallObserver());
        server =
                new SecondaryPort(
                        store.rpc(),
                        address,
                        tls == null
                                ? null
                                : new SecondaryPort.DedicatedTls(
                                        tls, CallerIdentity.ownerOf(namespace)),
                        services,
                        new DecodingLimits(
                                RpcServer.MAX_INBOUND_MESSAGE_BYTES,
                                options.limits().messageBytes(),
                                options.limits().fields()),
                        authenticator,
                        new JsonGateway(
                                services,
                                authenticator,
                                keySpace,
                                calls,
                                metrics,
                                gatewayLimits,
                                environment.clock()),
                        calls,
                        STOP_GRACE);
        try {
            members.publish(
                    Objects.requireNonNullElse(options.clientUrl(), defaultUrl(store, options)));
        } catch (IllegalArgumentException e) {
            server.close();
            metrics.close();
            throw e;
        }
        Retention retention = options.retention();
        compactor = retention == null ? null : new AutoCompactor(keySpace, retention);
    }

    /**
     * Starts to serve a key space, which is created if it does not exist. Waits a few seconds for
     * the key space to get its own region. If that takes longer, it shares a region meanwhile.
     *
     * @param address port 0 selects a free port
     * @throws IllegalArgumentException if the name is invalid
     * @throws io.flaredb.rpc.CannotListenException if the address is in use
     */
    public static EtcdServer start(StoreServer store, String name, HostAndPort address) {
        return start(store, name, address, EtcdServerOptions.DEFAULT);
    }

    /**
     * Like {@link #start(StoreServer, String, HostAndPort)}, with other than the default settings.
     */
    public static EtcdServer start(
            StoreServer store, String name, HostAndPort address, EtcdServerOptions options) {
        return start(store, name, address, options, GatewayLimits.of(options.limits()));
    }

    /** Starts a server with custom limits. Visible for tests. */
    static EtcdServer start(
            StoreServer store,
            String name,
            HostAndPort address,
            EtcdServerOptions options,
            GatewayLimits gatewayLimits) {
        EtcdServer started = new EtcdServer(store, name, address, options, gatewayLimits);
        started.terminator.start();
        started.isolate();
        started.keySpace
                .scheduler()
                .completeOnTimeout(started.isolated.copy(), false, SPLIT_TIMEOUT)
                .join();
        started.keySpace.currentHeader().join(); // a node without a replica has no other source
        started.auth.start();
        started.server.becomeReady();
        return started;
    }

    /**
     * Returns the namespace of a key space.
     *
     * @throws IllegalArgumentException if the name is invalid
     */
    public static Namespace namespaceOf(String name) {
        return Namespace.of(KeySpaceLayout.TYPE, name);
    }

    private String defaultUrl(StoreServer store, EtcdServerOptions options) {
        HostAndPort listen = server.address();
        boolean hasTls =
                options.tls() != null || store.options().environment().accessControl().isEnabled();
        return (hasTls ? "https://" : "http://")
                + (listen.isWildcard() ? store.address().withPort(listen.port()) : listen);
    }

    private void isolate() {
        if (isolated.isDone()) {
            return;
        }
        Futures.whenEnded(
                node.isolate(namespace, Deadline.after(SPLIT_TIMEOUT)),
                error -> {
                    if (error == null) {
                        isolated.complete(true);
                        return;
                    }
                    LOG.debug("the {} has no region of its own yet", namespace, error);
                    keySpace.scheduler().delayedExecutor(SPLIT_RETRY_DELAY).execute(this::isolate);
                });
    }

    /** Returns the listen address with the port that was actually bound. */
    public HostAndPort address() {
        return server.address();
    }

    /** Stops serving. Call it before the store closes. */
    @Override
    public void close() {
        isolated.complete(false);
        if (compactor != null) {
            compactor.close();
        }
        server.stopAccepting();
        auth.close();
        recipes.close();
        terminator.close();
        watchRejector.close();
        watches.close();
        server.close();
        metrics.close();
    }
}
