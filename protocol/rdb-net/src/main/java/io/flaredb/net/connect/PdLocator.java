package io.flaredb.net.connect;

import io.flaredb.net.flow.Futures;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.PdMember;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Finds the leader of the placement driver (PD) from a list of endpoints. Clients and stores share
 * this implementation. Thread-safe; no method blocks.
 *
 * <p>A <i>search</i> sends GetClusterInfo to all endpoints and all known members at once, so a dead
 * or paused server does not delay it. It ends when a server of the right cluster reports that it is
 * the leader. The leader is cached until the caller reports a failure.
 *
 * <p>The right cluster is the one to which the caller is {@linkplain #bind bound}. Before that, it
 * is the cluster to which most endpoints belong. A PD that a rebuild has replaced is ignored once
 * the locator has seen its successor.
 */
public final class PdLocator {
    /** The maximum number of endpoints, and of remembered member addresses. */
    public static final int MAX_ADDRESSES = 64;

    /** How often a caller must {@link #refresh} to notice that members are being replaced. */
    public static final Duration REFRESH_INTERVAL = Duration.ofSeconds(5);

    private static final long REFRESH_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(2);

    /**
     * How long a search waits for the leader after another server of the cluster has responded. The
     * time that this response took is added, because a slow follower suggests a slow leader.
     */
    private static final long LEADER_WAIT_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    /** How long a search waits for further endpoints if the cluster is not yet certain. */
    private static final long MAJORITY_WAIT_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

    /** Sends the locator's requests and creates its exceptions. No method may block. */
    public interface Transport {
        /** Calls GetClusterInfo. The message of a failure must name the address. */
        CompletableFuture<GetClusterInfoResponse> clusterInfo(String address, long timeoutNanos);

        /** Returns the failure of a server that has not responded yet. */
        RuntimeException noResponse(String address);

        /** Returns the failure of a server that belongs to another cluster than the caller. */
        RuntimeException otherCluster(String address, long clusterId, long boundClusterId);

        /** Returns an exception with a message. */
        RuntimeException failure(String message, boolean retryable);

        boolean isRetryable(Throwable failure);

        /** Runs an action after a delay, on any thread. */
        default void after(long nanos, Runnable action) {
            CompletableFuture.delayedExecutor(nanos, TimeUnit.NANOSECONDS, Runnable::run)
                    .execute(action);
        }

        /**
         * Decides whether a search that no server has served must fail permanently, because the
         * servers deny the caller.
         *
         * @param failures the failures so far
         * @param servers the number of servers that were asked
         * @return the failure of the search, or null to treat the failures like any others
         */
        default @Nullable Throwable denial(List<Throwable> failures, int servers) {
            return null;
        }
    }

    /**
     * A server of the right cluster.
     *
     * @param address the address at which the server was reached
     * @param info its response to GetClusterInfo
     */
    public record Server(String address, GetClusterInfoResponse info) {
        boolean isLeader() {
            return info.hasResponder() && info.getResponder().getId() == info.getLeaderId();
        }
    }

    private final List<String> endpoints;
    private final Transport transport;

    // The lock of this object guards the following fields and the state of every search.
    private final Set<String> members = new LinkedHashSet<>(); // oldest first
    private final Map<String, CompletableFuture<GetClusterInfoResponse>> inFlight = new HashMap<>();
    private volatile @Nullable Server leader;
    private volatile String lastAddress;
    private volatile GetClusterInfoResponse lastLeaderInfo =
            GetClusterInfoResponse.getDefaultInstance();
    private volatile long clusterId;
    private volatile boolean bound;
    private volatile long generation; // the highest one seen in this cluster

    /**
     * Creates a locator. It sends no request until it is used.
     *
     * @param endpoints 1 to {@link #MAX_ADDRESSES} addresses, as {@code host:port}
     */
    public PdLocator(List<String> endpoints, Transport transport) {
        this.endpoints = List.copyOf(new LinkedHashSet<>(endpoints));
        this.transport = transport;
        this.lastAddress = endpoints.get(0);
    }

    /**
     * Splits a comma-separated list of endpoints. The caller validates each address.
     *
     * @throws IllegalArgumentException if the list is too long
     */
    public static List<String> split(String endpoints) {
        List<String> addresses = new ArrayList<>();
        for (String address : endpoints.split(",", -1)) {
            addresses.add(address.strip());
        }
        if (addresses.size() > MAX_ADDRESSES) {
            throw new IllegalArgumentException(
                    "the list has "
                            + addresses.size()
                            + " endpoints; the maximum is "
                            + MAX_ADDRESSES);
        }
        return addresses;
    }

    /** Returns the cluster ID, or 0 before the first response. It can change until it is bound. */
    public long clusterId() {
        return clusterId;
    }

    /** Returns whether the caller is bound to a cluster. */
    public boolean isBound() {
        return bound;
    }

    /**
     * Binds the caller to a cluster permanently, unless it is already bound.
     *
     * @return whether the caller is now bound to this cluster
     */
    public boolean bind(long id) {
        if (!bound) {
            synchronized (this) {
                if (!bound) {
                    adopt(id);
                    bound = true;
                }
            }
        }
        return clusterId == id;
    }

    /**
     * Records the {@linkplain PdGeneration generation} of a PD of the caller's cluster. Later
     * searches ignore the servers of lower generations.
     *
     * @return false if a higher generation is known, so that the caller must discard the PD's
     *     response
     */
    public boolean observeGeneration(long observed) {
        if (observed > generation) {
            synchronized (this) {
                if (observed > generation) {
                    generation = observed;
                    leader = null;
                    lastLeaderInfo = GetClusterInfoResponse.getDefaultInstance();
                }
            }
        }
        return observed >= generation;
    }

    private void adopt(long id) {
        if (clusterId != id) {
            clusterId = id;
            generation = 0;
            leader = null;
            members.clear();
        }
    }

    /** Returns the address of the last known leader, or else the first endpoint. */
    public String lastAddress() {
        return lastAddress;
    }

    /** Returns the response of the last known leader, or an empty response. */
    public GetClusterInfoResponse lastLeaderInfo() {
        return lastLeaderInfo;
    }

    /** Returns the endpoints, followed by the other addresses that a search would contact. */
    public synchronized Set<String> addresses() {
        Set<String> all = new LinkedHashSet<>(endpoints);
        all.addAll(members);
        return all;
    }

    /**
     * Returns the cached leader, or makes one search. An unbound caller always searches, because a
     * PD that starts before its disk is mounted creates a temporary cluster.
     */
    public CompletableFuture<Server> leader(long timeoutNanos) {
        Server cached = leader;
        return cached != null && bound
                ? CompletableFuture.completedFuture(cached)
                : search(timeoutNanos);
    }

    /** Makes one search for the leader, even if one is cached. */
    public CompletableFuture<Server> search(long timeoutNanos) {
        return new Search(timeoutNanos, true).start();
    }

    /** Like {@link #search}, but returns another server of the cluster if it finds no leader. */
    public CompletableFuture<Server> anyServer(long timeoutNanos) {
        return new Search(timeoutNanos, false).start();
    }

    /** Updates the members and the leader in the background, if the cluster is known. */
    public CompletableFuture<?> refresh() {
        return clusterId == 0
                ? CompletableFuture.completedFuture(null)
                : search(REFRESH_TIMEOUT_NANOS);
    }

    /**
     * Like {@link #refresh}, but asks only the cached leader unless it fails or reports a change.
     */
    public CompletableFuture<?> refreshFromLeader() {
        Server cached = leader;
        if (cached == null) {
            return refresh();
        }
        return probe(cached.address(), REFRESH_TIMEOUT_NANOS)
                .handle((info, error) -> cached.info().equals(info))
                .thenCompose(isSame ->
                        isSame
                                ? CompletableFuture.completedFuture(cached)
                                : search(REFRESH_TIMEOUT_NANOS));
    }

    /**
     * Reports that a call failed, so that the next call searches for the leader.
     *
     * @param redirect see {@link PdRedirect#leaderIn}
     */
    public synchronized void onFailure(String address, @Nullable String redirect) {
        Server cached = leader;
        if (cached != null && cached.address().equals(address)) {
            leader = null;
        }
        if (redirect != null) {
            remember(redirect);
        }
    }

    private void remember(String address) {
        if (!address.isEmpty() && members.add(address) && members.size() > MAX_ADDRESSES) {
            members.remove(members.iterator().next());
        }
    }

    /** Learns the members from a server. Only the leader's list is certain to be complete. */
    private void learnFrom(Server server) {
        if (server.isLeader()) {
            members.clear();
        }
        for (PdMember member : server.info().getMembersList()) {
            // The responder may advertise another address than the one that is known to work.
            if (member.getId() != server.info().getResponder().getId()) {
                remember(member.getAddress());
            }
        }
        remember(server.address());
    }

    /** Calls GetClusterInfo, or joins the call that is in flight to the address. */
    private CompletableFuture<GetClusterInfoResponse> probe(String address, long timeoutNanos) {
        CompletableFuture<GetClusterInfoResponse> result = new CompletableFuture<>();
        CompletableFuture<GetClusterInfoResponse> earlier;
        synchronized (this) {
            earlier = inFlight.putIfAbsent(address, result);
        }
        if (earlier != null) {
            CompletableFuture<GetClusterInfoResponse> joined = earlier.copy();
            transport.after(
                    timeoutNanos,
                    () -> joined.completeExceptionally(transport.noResponse(address)));
            return joined;
        }
        Futures.started(() -> transport.clusterInfo(address, timeoutNanos))
                .whenComplete((info, error) -> {
                    synchronized (this) {
                        inFlight.remove(address);
                    }
                    Futures.complete(result, info, error);
                });
        return result;
    }

    /** One search. A response that arrives after the search has ended still updates the locator. */
    private final class Search {
        private final CompletableFuture<Server> result = new CompletableFuture<>();
        private final PdResponses responses = new PdResponses(endpoints, transport);
        private final long timeoutNanos;
        private final boolean needsLeader;
        private final long startNanos = System.nanoTime();
        private boolean timerStarted;
        private boolean foundLeader;

        Search(long timeoutNanos, boolean needsLeader) {
            this.timeoutNanos = timeoutNanos;
            this.needsLeader = needsLeader;
        }

        CompletableFuture<Server> start() {
            List<String> addresses;
            synchronized (PdLocator.this) {
                addresses = responses.expect(addresses());
            }
            addresses.forEach(this::ask);
            return result;
        }

        private void ask(String address) {
            probe(address, timeoutNanos)
                    .whenComplete((info, error) -> {
                        synchronized (PdLocator.this) {
                            if (error == null
                                    && info.getClusterId() == clusterId
                                    && !observeGeneration(PdGeneration.of(info))
                                    && info.hasResponder()) {
                                responses.add(
                                        address,
                                        transport.failure(
                                                PdGeneration.describeSuperseded(address), true));
                            } else if (error == null) {
                                responses.add(address, info);
                            } else {
                                responses.add(address, Futures.unwrap(error));
                            }
                        }
                        evaluate(false);
                    });
        }

        /** Ends the search if it can, and otherwise asks the members that it has learned about. */
        private void evaluate(boolean waitIsOver) {
            Server found = null;
            List<String> next = List.of();
            boolean ends;
            synchronized (PdLocator.this) {
                if (foundLeader) {
                    return; // otherwise a late response would restore a leader that has failed
                }
                boolean isLast = waitIsOver || responses.isComplete();
                long cluster = bound ? clusterId : responses.chooseCluster(clusterId, isLast);
                if (cluster != 0 && (cluster == clusterId || !result.isDone())) {
                    adopt(cluster);
                    found = learn(responses.serversOf(cluster));
                }
                boolean hasLeader = found != null && found.isLeader();
                if (found != null && !hasLeader && !result.isDone()) {
                    next = responses.expect(members);
                }
                ends = hasLeader || waitIsOver || responses.isComplete();
                if (!ends
                        && !timerStarted
                        && (found != null
                                || (!bound && responses.hasCluster())
                                || responses.denial() != null)) {
                    timerStarted = true;
                    long waitNanos =
                            found != null
                                    ? LEADER_WAIT_NANOS + System.nanoTime() - startNanos
                                    : MAJORITY_WAIT_NANOS;
                    transport.after(Math.min(waitNanos, timeoutNanos), () -> evaluate(true));
                }
            }
            next.forEach(this::ask);
            if (ends && !result.isDone()) {
                finish(found);
            }
        }

        /** Updates the locator. Returns the leader, or else any of the servers. */
        private @Nullable Server learn(List<Server> responded) {
            responded.forEach(server -> observeGeneration(PdGeneration.of(server.info())));
            // A server without a member may know no leader, and then has no generation.
            List<Server> servers =
                    responded.stream()
                            .filter(server ->
                                    PdGeneration.of(server.info()) == generation
                                            || !server.info().hasResponder())
                            .toList();
            if (result.isDone() && leader != null) {
                return null; // a later search may have newer information
            }
            Server found = servers.stream().filter(Server::isLeader).findFirst().orElse(null);
            if (found == null) {
                servers.forEach(PdLocator.this::learnFrom);
                return servers.isEmpty() ? null : servers.get(0);
            }
            learnFrom(found);
            leader = found;
            lastAddress = found.address();
            lastLeaderInfo = found.info();
            foundLeader = true;
            return found;
        }

        private void finish(@Nullable Server found) {
            if (found != null && (found.isLeader() || !needsLeader)) {
                result.complete(found);
                return;
            }
            PdResponses snapshot;
            synchronized (PdLocator.this) {
                snapshot = responses.copy();
            }
            result.completeExceptionally(snapshot.explain(bound || found != null ? clusterId : 0));
        }
    }
}
