package io.flaredb.client.internal.transport;

import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.tunnel.CheckRouteRequest;
import io.flaredb.proto.tunnel.CheckRouteResponse;
import io.flaredb.proto.tunnel.TunnelGrpc;
import io.grpc.Channel;
import java.lang.System.Logger.Level;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Decides for each server whether the client connects to it directly or through a tunnel. The
 * server that provides the tunnel is the <i>relay</i>. All pools of a client share one selector.
 *
 * <ul>
 *   <li>A failure only starts a background <i>search</i>, which probes the present route. If that
 *       fails or is silent for seconds, it probes some relays. Requests do not wait for it.
 *   <li>The route changes only if the server responds through a relay and not on the present route.
 *       The failover after a server's death is therefore unaffected.
 *   <li>While a server is relayed, its direct route is probed periodically.
 * </ul>
 *
 * <p>Thread-safe. Searches and route changes run on the timer's thread.
 */
public final class RelaySelector {
    private static final System.Logger LOG = System.getLogger(RelaySelector.class.getName());

    private static final long PROBE_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(3);
    private static final long DIRECT_PROBE_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(2);

    /**
     * How long the present route may be silent before relays are probed. A busy server can be
     * silent for a second, and tunnels would add to its load.
     */
    private static final long HEAD_START_NANOS = TimeUnit.SECONDS.toNanos(2);

    /** After a pause, a server responds on all routes within this time. */
    private static final long TIE_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    /**
     * How long a search waits for the relays to respond. The next search may then begin, but a
     * later response can still change the route.
     */
    private static final long SEARCH_NANOS = TimeUnit.MILLISECONDS.toNanos(1_500);

    private static final long SEARCH_BACKOFF_NANOS = TimeUnit.MILLISECONDS.toNanos(250);
    private static final int MAX_BACKOFF_STEPS = 12;
    private static final int RELAYS_PER_SEARCH = 4;
    private static final int MAX_RELAYS = 64;

    /**
     * Probes reuse the connections to the relays, so that a dead server causes few handshakes. One
     * in this many searches connects again, because a load balancer may then pick a better node.
     */
    private static final int SEARCHES_PER_RECONNECT = 4;

    private static final long IDLE_NANOS = TimeUnit.MINUTES.toNanos(10);

    private final List<HostAndPort> endpoints;
    private final boolean endpointsOnly;
    private final ClientMetrics metrics;
    private final Timer timer;
    private final List<ChannelPool> pools;
    private final ChannelPool probePool;
    private final ChannelPool relayPool;
    private final Semaphore searchPermits;
    private final LongSupplier clusterId;

    // The lock of this object guards the following fields and the state of the routes. A pool must
    // not be called with that lock, because pools call the selector with their own.
    private final Map<HostAndPort, ServerRoute> routes = new HashMap<>();
    private final Deque<Relay> relays = new ArrayDeque<>(); // the most promising one first

    /** An address at which a server has responded directly. */
    private record Relay(HostAndPort address, boolean misrouted) {}

    private enum ProbeResult {
        WORKS,
        FAILED,
        TIMED_OUT
    }

    private static final class ServerRoute {
        final HostAndPort address;

        volatile @Nullable HostAndPort relay;
        volatile long changedNanos = System.nanoTime();
        CompletableFuture<Void> search = CompletableFuture.completedFuture(null);
        long nextSearchNanos = changedNanos;
        int failedSearches; // consecutive

        /** A timeout does not end this, because the client itself may have been paused. */
        volatile boolean awaitsProbeResults;

        ServerRoute(HostAndPort address) {
            this.address = address;
        }
    }

    /**
     * The connection pools of one client.
     *
     * @param probes runs the probes; the application must not be able to block its threads
     * @param relays has the connections that probes reuse; they must carry no bulk data
     * @param all the pools whose connections follow the routes, including {@code relays}
     * @param searchPermits limits the searches that no caller waits for. One that fails keeps its
     *     permit for a while.
     */
    public record Pools(
            ChannelPool probes,
            ChannelPool relays,
            List<ChannelPool> all,
            Semaphore searchPermits) {}

    private RelaySelector(
            Pools pools,
            List<HostAndPort> endpoints,
            boolean endpointsOnly,
            LongSupplier clusterId,
            ClientMetrics metrics,
            Timer timer) {
        this.pools = pools.all();
        this.probePool = pools.probes();
        this.relayPool = pools.relays();
        this.searchPermits = pools.searchPermits();
        this.endpoints = endpoints;
        this.endpointsOnly = endpointsOnly;
        this.clusterId = clusterId;
        this.metrics = metrics;
        this.timer = timer;
    }

    /**
     * Selects the routes of pools that have no connections yet, until they are closed.
     *
     * @param endpointsOnly whether the endpoints must relay the connections to all other addresses
     * @param clusterId returns 0 while the cluster is unknown
     */
    public static RelaySelector install(
            Pools pools,
            List<HostAndPort> endpoints,
            boolean endpointsOnly,
            LongSupplier clusterId,
            ClientMetrics metrics,
            Timer timer) {
        RelaySelector selector =
                new RelaySelector(pools, endpoints, endpointsOnly, clusterId, metrics, timer);
        pools.all().forEach(pool -> pool.routeWith(selector));
        return selector;
    }

    /** Returns the relay for a new connection to a server, or null for the direct route. */
    synchronized @Nullable HostAndPort relayOf(HostAndPort address) {
        return route(address).relay;
    }

    private synchronized ServerRoute route(HostAndPort address) {
        ServerRoute route = routes.get(address);
        if (route == null) {
            route = new ServerRoute(address);
            if (!mayConnectTo(address)) {
                route.relay = relays.isEmpty() ? endpoints.get(0) : relays.getFirst().address();
            }
            routes.put(address, route);
            removeWhenIdle(route);
        }
        return route;
    }

    private boolean mayConnectTo(HostAndPort address) {
        return !endpointsOnly || endpoints.contains(address);
    }

    private void removeWhenIdle(ServerRoute route) {
        after(
                IDLE_NANOS,
                () -> {
                    if (pools.stream().anyMatch(pool -> pool.isInUse(route.address))) {
                        removeWhenIdle(route);
                        return;
                    }
                    synchronized (this) {
                        routes.remove(route.address);
                    }
                    pools.forEach(pool -> pool.onRouteChanged(route.address, null));
                });
    }

    private synchronized boolean isRemoved(ServerRoute route) {
        return routes.get(route.address) != route;
    }

    /** Records that a server has responded directly at an address. */
    synchronized void addRelay(HostAndPort address, CheckRouteResponse response) {
        relays.removeIf(relay -> relay.address().equals(address));
        if (isOwnCluster(response)) {
            add(new Relay(address, response.getMisrouted()));
        }
    }

    private synchronized void add(Relay relay) {
        relays.addFirst(relay);
        if (relays.size() > MAX_RELAYS) {
            relays.removeLast();
        }
    }

    /** Ends the backoff of the searches, so that a past outage does not delay the next fallback. */
    synchronized void onConnected(HostAndPort address, boolean isDirect) {
        if (isDirect && relays.stream().noneMatch(relay -> relay.address().equals(address))) {
            add(new Relay(address, /* misrouted= */ false));
        }
        ServerRoute route = route(address);
        if (route.failedSearches > 0) {
            route.failedSearches = 0;
            route.nextSearchNanos = System.nanoTime();
        }
    }

    /** Returns whether a response is from the server to which the client meant to connect. */
    boolean isExpected(CheckRouteResponse response) {
        return isOwnCluster(response) && !response.getMisrouted();
    }

    private boolean isOwnCluster(CheckRouteResponse response) {
        long expected = clusterId.getAsLong();
        return expected == 0 || expected == response.getClusterId();
    }

    /**
     * Starts a search, unless one is running or has just ended, or there is no other route or no
     * permit.
     */
    void suspect(HostAndPort address) {
        startSearch(address, /* needsPermit= */ true, HEAD_START_NANOS);
    }

    /** Like {@link #suspect}, for a route that has just failed and therefore gets no head start. */
    void onFailed(HostAndPort address) {
        startSearch(address, /* needsPermit= */ true, 0);
    }

    private boolean tryAcquirePermit() {
        boolean isLagging =
                probePool.loops().isLagging()
                        || pools.stream().anyMatch(pool -> pool.loops().isLagging());
        return (!isLagging || probePool.loops().tryAcquireRecovery()) && searchPermits.tryAcquire();
    }

    private synchronized void startSearch(
            HostAndPort address, boolean needsPermit, long headStartNanos) {
        ServerRoute route = route(address);
        if (!route.search.isDone() || System.nanoTime() - route.nextSearchNanos < 0) {
            return;
        }
        List<Relay> candidates =
                relays.stream()
                        .filter(relay -> relay.misrouted() || !relay.address().equals(address))
                        .filter(relay -> !relay.address().equals(route.relay))
                        .limit(RELAYS_PER_SEARCH)
                        .toList();
        if (candidates.isEmpty()) {
            route.awaitsProbeResults = false; // no later search would decide the route
        } else if (!needsPermit || tryAcquirePermit()) {
            Search search = new Search(route, candidates);
            route.search = search.ended;
            if (route.failedSearches == 0) {
                route.awaitsProbeResults = true;
            }
            if (needsPermit) {
                search.settled.thenRun(searchPermits::release);
            }
            // This also runs if the client closes.
            timer.after(
                    headStartNanos + SEARCH_NANOS,
                    () -> {
                        search.settled.complete(null);
                        search.end(false);
                    });
            after(0, search::start);
            after(headStartNanos, search::probeRelays);
        }
    }

    /**
     * Like {@link #onFailed}, but needs no permit. The future reports after the search whether the
     * server is relayed.
     */
    synchronized CompletableFuture<Boolean> search(HostAndPort address) {
        startSearch(address, /* needsPermit= */ false, 0);
        ServerRoute route = route(address);
        return route.search.thenApply(ended -> route.relay != null);
    }

    /** Returns whether a failure may have come from a route that is being replaced. */
    synchronized boolean isUndecided(HostAndPort address) {
        ServerRoute route = route(address);
        return route.awaitsProbeResults
                || (route.relay != null
                        && System.nanoTime() - route.changedNanos < SEARCH_BACKOFF_NANOS);
    }

    private void change(ServerRoute route, @Nullable HostAndPort relay) {
        if (isRemoved(route)) {
            return;
        }
        boolean wasDirect = route.relay == null;
        route.changedNanos = System.nanoTime();
        route.relay = relay;
        pools.forEach(pool -> pool.onRouteChanged(route.address, relay));
        if (wasDirect) {
            probeDirectRouteLater(route);
        }
        metrics.routeChanged(relay != null);
        if (relay == null) {
            LOG.log(Level.INFO, "{0} can be reached directly again", route.address);
        } else {
            LOG.log(
                    Level.INFO,
                    "cannot reach {0} directly; connecting to it through {1}",
                    route.address,
                    relay);
        }
    }

    private void probeDirectRouteLater(ServerRoute route) {
        after(
                DIRECT_PROBE_INTERVAL_NANOS,
                () ->
                        probe(
                                route,
                                null,
                                false,
                                result -> {
                                    if (result == ProbeResult.WORKS) {
                                        change(route, null);
                                    } else if (!isRemoved(route)) {
                                        probeDirectRouteLater(route);
                                    }
                                }));
    }

    /** Reports on the timer's thread whether the expected server responds on a route. */
    private void probe(
            ServerRoute route,
            @Nullable HostAndPort relay,
            boolean reuse,
            Consumer<ProbeResult> onResult) {
        Channel relayChannel = reuse && relay != null ? relayPool.directChannel(relay) : null;
        long startNanos = System.nanoTime();
        Futures.started(() -> probePool.probe(route.address, relay, relayChannel))
                .whenComplete((response, error) -> {
                    boolean responded = error == null && isExpected(response);

                    // The status does not tell, because a tunnel's own timeout may expire first.
                    boolean timedOut = System.nanoTime() - startNanos >= PROBE_TIMEOUT_NANOS;
                    ProbeResult failure = timedOut ? ProbeResult.TIMED_OUT : ProbeResult.FAILED;
                    after(0, () -> onResult.accept(responded ? ProbeResult.WORKS : failure));
                });
    }

    static CompletableFuture<CheckRouteResponse> checkRoute(Channel channel, HostAndPort address) {
        return UnaryCall.start(
                        channel,
                        TunnelGrpc.getCheckRouteMethod(),
                        CheckRouteRequest.newBuilder().setAddress(address.toString()).build(),
                        PROBE_TIMEOUT_NANOS)
                .result();
    }

    /** Runs an action on the timer's thread, unless the client has been closed by then. */
    void after(long nanos, Runnable action) {
        timer.after(
                nanos,
                () -> {
                    if (!timer.isClosed() && !probePool.isClosed()) {
                        action.run();
                    }
                });
    }

    private synchronized void reorder(Relay relay, boolean first) {
        if (relays.remove(relay)) {
            if (first) {
                relays.addFirst(relay);
            } else {
                relays.addLast(relay);
            }
        }
    }

    /** One race between the present route to a server and some relays. */
    private final class Search {
        private final CompletableFuture<Void> ended = new CompletableFuture<>();

        /** Completes on success or at the timeout. */
        private final CompletableFuture<Void> settled = new CompletableFuture<>();

        private final ServerRoute route;
        private final @Nullable HostAndPort present;
        private final List<Relay> candidates;
        private final boolean reuse;
        private final long startNanos = System.nanoTime();
        private boolean presentWorks;
        private boolean presentFailed;
        private boolean relaysProbed;
        private int failedRelays;
        private boolean hasDefiniteFailure;
        private @Nullable Relay workingRelay;

        Search(ServerRoute route, List<Relay> candidates) {
            this.route = route;
            this.present = route.relay;
            this.candidates = candidates;
            this.reuse = route.failedSearches % SEARCHES_PER_RECONNECT != 1;
        }

        void start() {
            probe(
                    route,
                    present,
                    false,
                    result -> {
                        if (result == ProbeResult.WORKS) {
                            presentWorks = true;
                            end(true);
                        } else {
                            presentFailed = result == ProbeResult.FAILED;
                            if (workingRelay != null) {
                                select(workingRelay);
                            } else {
                                probeRelays();
                            }
                        }
                    });
        }

        /** Data on another connection shows that the route is only slow, unless its probe fails. */
        private boolean keepsPresentRoute() {
            return presentWorks
                    || (!presentFailed
                            && pools.stream()
                                    .anyMatch(
                                            pool -> pool.hasReadSince(route.address, startNanos)));
        }

        private void probeRelays() {
            if (keepsPresentRoute() || relaysProbed) {
                return;
            }
            relaysProbed = true;
            for (Relay relay : candidates) {
                reorder(relay, false); // the next search starts with other relays
                probe(
                        route,
                        relay.address(),
                        reuse,
                        result -> {
                            if (result == ProbeResult.WORKS) {
                                workingRelay = relay;
                                reorder(relay, true);
                                after(presentFailed ? 0 : TIE_NANOS, () -> select(relay));
                            } else {
                                onRelayFailed(result);
                            }
                        });
            }
        }

        private void onRelayFailed(ProbeResult result) {
            hasDefiniteFailure |= result == ProbeResult.FAILED;
            if (++failedRelays == candidates.size()) {
                if (hasDefiniteFailure) {
                    route.awaitsProbeResults = false;
                }
                end(false);
            }
        }

        private void select(Relay relay) {
            if (!keepsPresentRoute() && Objects.equals(route.relay, present)) {
                change(route, relay.address());
            }
            end(true);
        }

        void end(boolean found) {
            if (found) {
                route.awaitsProbeResults = false;
                settled.complete(null);
            }
            if (ended.isDone()) {
                return;
            }
            synchronized (RelaySelector.this) {
                route.failedSearches = found ? 0 : route.failedSearches + 1;
                int steps = Math.max(1, Math.min(route.failedSearches, MAX_BACKOFF_STEPS));
                route.nextSearchNanos = System.nanoTime() + steps * SEARCH_BACKOFF_NANOS;
            }
            ended.complete(null);
        }
    }
}
