package io.flaredb.rpc.peer;

import io.flaredb.net.HostAndPort;
import io.flaredb.proto.node.PeerProbeGrpc;
import io.flaredb.proto.node.PingRequest;
import io.flaredb.proto.node.PingResponse;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.monitor.ClusterClock;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.rpc.monitor.ServerCondition;
import io.flaredb.rpc.monitor.ServerCondition.Diagnosis;
import io.flaredb.rpc.monitor.ServerStatus.PeerContact;
import io.flaredb.rpc.monitor.ServerStatus.Reachability;
import io.flaredb.rpc.monitor.TimeBounds;
import io.flaredb.rpc.peer.PeerLink.Sample;
import io.flaredb.runtime.TickExecutor;
import io.grpc.BindableService;
import io.grpc.ChannelCredentials;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Pings the other servers, and updates the {@link ServerCondition} of this one. It only responds to
 * pings if that is {@link ServerCondition#UNMONITORED}. Thread-safe.
 *
 * <p>Raft cannot detect a leader whose port is closed, because the followers respond on the
 * leader's own connections. Here each server opens its own, so a server is unreachable if its pings
 * succeed while those of the others do not arrive.
 */
public final class PeerMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(PeerMonitor.class);

    private static final Duration INTERVAL = Duration.ofSeconds(2);

    /** While a peer's ping is this late, every tick starts a round, which finds the cause soon. */
    private static final Duration OVERDUE = INTERVAL.plus(TickExecutor.TICK);

    /** An older response has preceded a pause of this process, or its server has stopped. */
    private static final long MAX_SAMPLE_AGE_MILLIS = INTERVAL.toMillis() + 1_000;

    private static final long COMPARISON_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(3);
    private static final long POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

    /**
     * A ping on a new connection needs several turns of the clients' event loops within its
     * timeout.
     */
    private static final long MAX_LAG_MILLIS = 300;

    /** A server pings this many servers on each side of it, in the order of their addresses. */
    private static final int NEIGHBORS = 4;

    /** Clocks that are set together disagree until each has been read again. */
    private static final int ROUNDS_BEFORE_SKEW_REPORT = 3;

    /** If most servers do not respond for this long, they may be gone for good. */
    static final Duration MAX_HOLDOVER = Duration.ofMinutes(10);

    private static final String UNREACHABLE =
            "other servers cannot connect to it; check its firewall and its advertised address";

    private final ServerCondition condition;
    private final ClusterClock clock;
    private final ChannelCredentials credentials;
    private final MetricGroup metrics;
    private final LongSupplier clusterId;
    private final List<HostAndPort> seeds;
    private final Duration pingTimeout;
    private final List<Supplier<Stream<String>>> sources = new CopyOnWriteArrayList<>();
    private final ScheduledExecutorService timer = new TickExecutor("peer-monitor");

    /** By address. Changed only under this object's lock. */
    private final Map<String, PeerLink> links = new ConcurrentHashMap<>();

    private volatile String address;
    private volatile boolean closed;

    // Guarded by this.
    private long lastContactMillis;
    private int skewedRounds;

    /**
     * Creates a monitor. It can {@linkplain ServerCondition#compareClocks compare clocks} before
     * the server listens.
     *
     * @param address the advertised address
     * @param clusterId returns the server's cluster, or 0. It must not block
     * @param seeds servers to ask for the time until the sources name others
     */
    public PeerMonitor(
            ServerEnvironment environment,
            HostAndPort address,
            LongSupplier clusterId,
            List<HostAndPort> seeds) {
        this(environment, address, clusterId, seeds, PeerLink.TIMEOUT);
    }

    PeerMonitor(
            ServerEnvironment environment,
            HostAndPort address,
            LongSupplier clusterId,
            List<HostAndPort> seeds,
            Duration pingTimeout) {
        this.condition = environment.condition();
        this.clock = condition.clock();
        this.credentials = environment.channelCredentials();
        this.metrics = environment.newMetricGroup();
        this.address = address.toString();
        this.clusterId = clusterId;
        this.seeds = seeds;
        this.pingTimeout = pingTimeout;
        if (isEnabled()) {
            condition.compareClocksWith(this::compareClocks);
            condition.verifyTimeWith(this::verifiedTime);
        }
    }

    private boolean isEnabled() {
        return !condition.equals(ServerCondition.UNMONITORED);
    }

    /** Adds a source of the advertised addresses of the cluster's servers. It must not block. */
    public void addSource(Supplier<Stream<String>> addresses) {
        sources.add(addresses);
    }

    /**
     * Starts to send pings and to serve them.
     *
     * @param advertised the advertised address, with the actual port
     */
    public void start(RpcServer server, HostAndPort advertised) {
        address = advertised.toString();
        metrics.flag(
                "flaredb.server.unreachable",
                "1 while most other servers cannot connect to this server",
                () -> condition.diagnosis().unreachable(),
                "address",
                address);
        metrics.gauge(
                "flaredb.clock.skew.seconds",
                "How far the system clock is ahead of the majority of the servers",
                () -> clock.skewMillis() / 1e3,
                "address",
                address);
        server.add(service());

        if (!isEnabled()) {
            return;
        }
        server.setHealthCondition(
                PeerProbeGrpc.SERVICE_NAME,
                "other servers cannot connect to this server",
                () -> !condition.diagnosis().unreachable());
        repeat(INTERVAL, () -> true);
        repeat(TickExecutor.TICK, this::isPingOverdue);
    }

    @SuppressWarnings("FutureReturnValueIgnored") // the task handles its failures
    private void repeat(Duration interval, BooleanSupplier isDue) {
        timer.scheduleWithFixedDelay(
                () -> {
                    try {
                        if (isDue.getAsBoolean()) {
                            runRound();
                        }
                    } catch (RuntimeException | Error e) { // would cancel the schedule
                        LOG.debug("a round of pings failed", e);
                    }
                },
                0,
                interval.toNanos(),
                TimeUnit.NANOSECONDS);
    }

    /** Returns the PeerProbe service of nodepb.proto. */
    public BindableService service() {
        return new ProbeService();
    }

    /**
     * Returns the other servers, or the seeds if none is known, ordered by address. Never blocks.
     */
    public List<PeerContact> contacts() {
        List<String> known = others(sources.stream().flatMap(Supplier::get));
        return (known.isEmpty() ? others(seeds.stream().map(HostAndPort::toString)) : known)
                .stream().map(peer -> new PeerContact(peer, reachabilityOf(peer))).toList();
    }

    private List<String> others(Stream<String> servers) {
        return servers.filter(server -> !server.isEmpty() && !server.equals(address))
                .distinct()
                .sorted()
                .toList();
    }

    private Reachability reachabilityOf(String peer) {
        PeerLink link = links.get(peer);
        if (link == null) {
            return Reachability.NOT_PROBED;
        }
        return link.sample() == null ? Reachability.UNREACHABLE : Reachability.REACHABLE;
    }

    /** Evaluates the previous pings, and sends the next ones. */
    synchronized void runRound() {
        if (closed) {
            return;
        }
        if (condition.lagMillis() > MAX_LAG_MILLIS) {
            links.values().forEach(PeerLink::excuseMissingPings);
        }
        updateClock();
        diagnose();
        updateLinks().forEach(this::ping);
    }

    boolean isPingOverdue() {
        return links.values().stream().anyMatch(link -> link.isSilentFor(OVERDUE));
    }

    boolean hasPingsInFlight() {
        return links.values().stream().anyMatch(PeerLink::isInFlight);
    }

    /** Returns when the time is agreed, or when a new ping of each server has ended. */
    private void compareClocks() {
        long deadlineNanos = System.nanoTime() + COMPARISON_TIMEOUT_NANOS;
        List<PeerLink> unsent = new ArrayList<>(updateLinks());
        while (true) {
            unsent.removeIf(this::ping);
            boolean complete = unsent.isEmpty() && !hasPingsInFlight();
            updateClock();
            if (complete
                    || (clock.isAgreed() && reachesMajority())
                    || System.nanoTime() - deadlineNanos >= 0
                    || Thread.currentThread().isInterrupted()) {
                return;
            }
            LockSupport.parkNanos(POLL_NANOS);
        }
    }

    private synchronized boolean ping(PeerLink link) {
        return link.ping(
                PingRequest.newBuilder()
                        .setClusterId(clusterId.getAsLong())
                        .setAddress(address)
                        .build());
    }

    private synchronized Collection<PeerLink> updateLinks() {
        Set<String> wanted = closed ? Set.of() : choosePeers();
        links.forEach((peer, link) -> {
            if (!wanted.contains(peer)) {
                links.remove(peer);
                link.close();
            }
        });
        for (String peer : wanted) {
            try {
                links.computeIfAbsent(
                        peer,
                        _ ->
                                new PeerLink(
                                        HostAndPort.parse(peer), credentials, clock, pingTimeout));
            } catch (IllegalArgumentException e) { // must not affect the other servers
                LOG.debug("cannot ping {}: {}", peer, e.getMessage());
            }
        }
        return links.values();
    }

    private Set<String> choosePeers() {
        Set<String> peers = neighbors(address, sources.stream().flatMap(Supplier::get));
        if (peers.isEmpty() || !clock.isAgreed()) {
            peers.addAll(neighbors(address, seeds.stream().map(HostAndPort::toString)));
        }
        return peers;
    }

    /** Servers that know the same addresses choose each other. */
    static Set<String> neighbors(String self, Stream<String> servers) {
        List<String> ring =
                Stream.concat(Stream.of(self), servers)
                        .filter(server -> !server.isEmpty())
                        .distinct()
                        .sorted()
                        .toList();
        int position = ring.indexOf(self);
        Set<String> neighbors = new HashSet<>();
        for (int distance = -NEIGHBORS; distance <= NEIGHBORS; distance++) {
            neighbors.add(ring.get(Math.floorMod(position + distance, ring.size())));
        }
        neighbors.remove(self);
        return neighbors;
    }

    /** Returns one sample of each responding server. A seed may be an alias of any server. */
    private Collection<Sample> samples() {
        Map<String, Sample> byServer = new HashMap<>();
        for (PeerLink link : links.values()) {
            Sample sample = link.sample();
            if (sample != null) {
                byServer.put(sample.response().getAddress(), sample);
            }
        }
        byServer.remove(address);
        return byServer.values();
    }

    private synchronized void updateClock() {
        boolean peersMissing = links.values().stream().anyMatch(link -> link.sample() == null);
        Collection<Sample> samples = samples();
        if (!samples.isEmpty() && (reachesMajority() || !clock.isAgreed())) {
            lastContactMillis = clock.monotonicMillis();
            clock.update(samples.stream().map(Sample::clocks).toList());
        } else if (links.isEmpty()
                || clock.monotonicMillis() - lastContactMillis > MAX_HOLDOVER.toMillis()
                // An agreed time at which no handshake succeeds could never be corrected.
                || links.values().stream().anyMatch(PeerLink::hasExpiredCertificate)) {
            clock.reset();
        }
        clock.setPeersMissing(peersMissing);
    }

    /**
     * Implements {@link ServerCondition#verifiedTime}. The lower bounds are the reported times, so
     * a jump of this server's monotonic clock cannot raise them.
     */
    private @Nullable TimeBounds verifiedTime() {
        long nowMillis = clock.monotonicMillis();
        Map<String, TimeBounds> byServer = new HashMap<>();
        int missing = 0;
        for (PeerLink link : links.values()) {
            Sample sample = link.sample();
            if (sample == null || nowMillis - sample.sentMillis() > MAX_SAMPLE_AGE_MILLIS) {
                missing++;
            } else {
                long reported = sample.response().getSystemTimeMs();
                long ageMillis = Math.max(0, nowMillis - sample.sentMillis());
                byServer.put(
                        sample.response().getAddress(),
                        new TimeBounds(reported, reported + ageMillis));
            }
        }
        byServer.put(address, TimeBounds.exactly(clock.systemMillis()));
        return byServer.size() > missing && !closed
                ? TimeBounds.ofMost(List.copyOf(byServer.values()), missing)
                : null;
    }

    /** A minority may share one machine, and therefore one wrong clock. */
    private boolean reachesMajority() {
        long responding = links.values().stream().filter(link -> link.sample() != null).count();
        return responding + 1 > (links.size() + 1) / 2;
    }

    private void diagnose() {
        boolean unreachable = isUnreachable();
        if (unreachable != condition.diagnosis().unreachable()) {
            logChange(unreachable ? UNREACHABLE : "", "it no longer appears unreachable");
        }
        String clockProblem = checkClock();
        condition.setDiagnosis(
                new Diagnosis(
                        unreachable ? UNREACHABLE : clockProblem,
                        unreachable,
                        samples().stream()
                                .map(Sample::response)
                                .filter(PingResponse::getImpaired)
                                .map(PingResponse::getAddress)
                                .collect(Collectors.toUnmodifiableSet())));
    }

    /** Returns whether most of the responding servers that ping this one fail to reach it. */
    private boolean isUnreachable() {
        int balance = 0;
        for (Map.Entry<String, PeerLink> link : links.entrySet()) {
            Sample sample = link.getValue().sample();
            if (sample != null
                    && sample.response().getPingsCaller()
                    && sample.response().getAddress().equals(link.getKey())) {
                balance += link.getValue().isOneWay() ? 1 : -1;
            }
        }
        return balance > 0;
    }

    /** Returns what is wrong with the system clock, or an empty string. */
    private String checkClock() {
        long skewMillis = clock.skewMillis();
        boolean wasWrong = skewedRounds == ROUNDS_BEFORE_SKEW_REPORT;
        skewedRounds =
                Math.abs(skewMillis) > ClusterClock.MAX_SKEW.toMillis()
                        ? Math.min(skewedRounds + 1, ROUNDS_BEFORE_SKEW_REPORT)
                        : 0;
        boolean isWrong = skewedRounds == ROUNDS_BEFORE_SKEW_REPORT;
        String problem =
                isWrong
                        ? "its clock is "
                                + Math.round(Math.abs(skewMillis) / 1e3)
                                + (skewMillis > 0 ? " s ahead of " : " s behind ")
                                + (clock.isAgreed()
                                        ? "the majority; correct the clock"
                                        : "another server's, and no majority agrees; correct the wrong clock")
                        : "";
        if (isWrong != wasWrong) {
            logChange(problem, "its clock is in use again");
        }
        return problem;
    }

    private void logChange(String problem, String recovery) {
        if (problem.isEmpty()) {
            LOG.info("this server at {}: {}", address, recovery);
        } else {
            LOG.warn("this server at {} avoids leadership: {}", address, problem);
        }
    }

    /** Stops the pings. Call it before the server stops accepting connections. Idempotent. */
    @Override
    public synchronized void close() {
        closed = true;
        timer.shutdown();
        updateLinks();
        metrics.close();
    }

    private final class ProbeService extends PeerProbeGrpc.PeerProbeImplBase {
        @Override
        public void ping(PingRequest request, StreamObserver<PingResponse> out) {
            long own = clusterId.getAsLong();
            if (own != 0 && request.getClusterId() != 0 && request.getClusterId() != own) {
                out.onError(
                        Status.FAILED_PRECONDITION
                                .withDescription(
                                        "the server belongs to cluster "
                                                + Long.toUnsignedString(own))
                                .asRuntimeException());
                return;
            }
            PeerLink caller = links.get(request.getAddress());
            if (caller != null) {
                caller.onPingFromPeer();
            }
            PingResponse.Builder response =
                    PingResponse.newBuilder()
                            .setAddress(address)
                            .setPingsCaller(caller != null)
                            .setSystemTimeMs(clock.systemMillis())
                            .setImpaired(condition.diagnosis().isImpaired());
            if (clock.isAgreed()) {
                response.setClusterTimeMs(clock.millis());
            }
            out.onNext(response.build());
            out.onCompleted();
        }
    }
}
