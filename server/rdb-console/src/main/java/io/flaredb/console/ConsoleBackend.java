package io.flaredb.console;

import com.google.common.cache.CacheBuilder;
import com.google.common.cache.CacheLoader;
import com.google.common.cache.LoadingCache;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.client.FlareDb;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.console.cluster.ClusterCache;
import io.flaredb.console.cluster.ClusterOverview;
import io.flaredb.console.cluster.RegionBrowser;
import io.flaredb.console.keys.ChangeFeedRegistry;
import io.flaredb.console.keys.ConsoleUser;
import io.flaredb.console.keys.EtcdBrowser;
import io.flaredb.console.keys.EtcdBrowserProvider;
import io.flaredb.console.keys.EtcdLeaseSearch;
import io.flaredb.console.keys.KeyBrowser;
import io.flaredb.console.keys.KeyTree;
import io.flaredb.console.keys.KeyWriter;
import io.flaredb.console.keys.LeaseBrowser;
import io.flaredb.console.keys.LockSearch;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.runtime.TickExecutor;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.ServiceLoader;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * Executes the console's requests, and owns the clients that they need. Thread-safe.
 *
 * <p>Each user has its own client, so the stores authorize its requests like those of an
 * application.
 */
final class ConsoleBackend implements AutoCloseable {
    private static final int MAX_CLIENTS = 32;
    private static final Duration CLIENT_IDLE_TIMEOUT = Duration.ofMinutes(1);
    private static final int MAX_FEEDS = 32;
    private static final int SWEEP_SECONDS = 10;

    private final LoadingCache<CallerIdentity, FlareDb> clients;
    private final ClusterCache cluster =
            new ClusterCache(
                    () -> client(CallerIdentity.NODE).cluster(),
                    System::nanoTime,
                    Thread::startVirtualThread);
    private final ChangeFeedRegistry feeds = new ChangeFeedRegistry(MAX_FEEDS);
    private final ScheduledExecutorService sweeper = new TickExecutor("console-sweeper");
    private final Optional<EtcdBrowserProvider> etcd =
            ServiceLoader.load(EtcdBrowserProvider.class).findFirst();
    private boolean sweeping; // guarded by this
    private volatile boolean closed;

    ConsoleBackend(Function<CallerIdentity, FlareDb> connector) {
        clients =
                CacheBuilder.newBuilder()
                        .concurrencyLevel(1)
                        .maximumSize(MAX_CLIENTS)
                        .expireAfterAccess(CLIENT_IDLE_TIMEOUT)
                        .<CallerIdentity, FlareDb>removalListener(
                                removed -> Objects.requireNonNull(removed.getValue()).close())
                        .build(CacheLoader.from(connector::apply));
    }

    FlareDb client(CallerIdentity caller) {
        startSweeping();
        FlareDb client = clients.getUnchecked(caller);
        if (closed) {
            clients.invalidateAll();
        }
        return client;
    }

    /** Returns an empty result until there is a recent health check. Never blocks. */
    Optional<ClusterOverview> overview() {
        return cluster.report().map(ClusterOverview::of);
    }

    /** Returns the response, which {@link ConsoleJson} can encode. */
    Object execute(ConsoleOperation operation, ConsoleUser user, JsonRequest request) {
        if (request.has("etcd")) {
            return browseEtcd(operation, user, request);
        }
        KeyBrowser keys = new KeyBrowser(user, request.flag("raw"));
        KeyWriter writer = new KeyWriter(user);
        LeaseBrowser leases = new LeaseBrowser(user, () -> client(CallerIdentity.NODE));
        return switch (operation) {
            case SESSION, OVERVIEW ->
                    throw new IllegalArgumentException(operation + " needs no backend");
            case REGIONS ->
                    cluster.report()
                            .map(report ->
                                    new RegionBrowser(report, user.readable(KeyRange.ALL))
                                            .view(
                                                    request.index("first"),
                                                    request.index("count"),
                                                    request.index("page"),
                                                    request.flag("unhealthy")));
            case SPACES ->
                    Namespace.namesAt(
                            client(CallerIdentity.NODE).cluster().regions().stream()
                                    .map(each -> each.range().startInclusive()));
            case KEYS -> keys.list(request.range());
            case TREE -> KeyTree.children(keys, request.prefix(), request.range());
            case PREVIOUS_PAGE ->
                    request.flag("tree")
                            ? KeyTree.previousPage(keys, request.prefix(), request.precedingRange())
                            : keys.previousPage(request.precedingRange());
            case GET -> keys.get(request.bytes("key"));
            case PUT ->
                    keys.isRaw()
                            ? writer.putRaw(request.bytes("key"), request.bytes("value"))
                            : writer.put(
                                    request.bytes("key"),
                                    request.version(),
                                    request.bytes("value"),
                                    request.expiry());
            case DELETE ->
                    keys.isRaw()
                            ? writer.deleteRaw(request.bytes("key"))
                            : writer.delete(request.bytes("key"), request.version());
            case CHANGES -> feeds.poll(user, request.feed(), request.range());
            case LEASES -> leases.list(request.has("after") ? request.lease("after") : null);
            case LEASE -> leases.inspect(request.lease("id"));
            case LEASE_SEARCH -> leases.search(request.leasePrefix());
            case LEASE_STATES -> leases.states(request.leases("ids", LeaseBrowser.PAGE_SIZE));
            case REVOKE -> {
                user.db().leases().revoke(request.lease("id"));
                yield true;
            }
            case LOCKS -> LockSearch.run(user, request.range());
        };
    }

    private Object browseEtcd(ConsoleOperation operation, ConsoleUser user, JsonRequest request) {
        EtcdBrowserProvider provider =
                etcd.orElseThrow(() -> new InvalidRequestException("this server has no etcd API"));
        EtcdBrowser browser =
                request.field(
                        "etcd",
                        "the name of a key space",
                        name -> provider.open(user, client(CallerIdentity.NODE), name));
        return switch (operation) {
            case KEYS -> browser.keys(request.range());
            case TREE -> KeyTree.children(browser, request.prefix(), request.range());
            case GET -> browser.get(request.bytes("key"));
            case LEASES -> browser.leases(request.has("after") ? request.etcdLease("after") : 0);
            case LEASE -> browser.lease(request.etcdLease("id"));
            case LEASE_SEARCH -> EtcdLeaseSearch.run(browser, request.leasePrefix());
            case REVOKE -> {
                browser.revoke(request.etcdLease("id"));
                yield true;
            }
            default ->
                    throw new InvalidRequestException(
                            "the console cannot change or watch the keys of an etcd key space; use etcdctl");
        };
    }

    /** Most servers never serve the console, so the thread starts with the first client. */
    private synchronized void startSweeping() {
        if (!sweeping && !closed) {
            sweeping = true;
            sweeper.scheduleWithFixedDelay(
                    this::closeIdle, SWEEP_SECONDS, SWEEP_SECONDS, TimeUnit.SECONDS);
        }
    }

    private void closeIdle() {
        feeds.closeIdle();
        clients.cleanUp();
    }

    @Override
    public void close() {
        synchronized (this) {
            closed = true;
        }
        sweeper.shutdownNow();
        clients.invalidateAll();
    }
}
