package io.flaredb.client.internal.remote;

import com.google.common.collect.Comparators;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.admin.CompactionResult;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.client.internal.pd.PdAdmin;
import io.flaredb.client.internal.pd.PdConnection;
import io.flaredb.client.internal.pd.PlacementClient;
import io.flaredb.client.internal.pd.RecoveryClient;
import io.flaredb.client.internal.pd.TimestampStream;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.routing.RegionLocator;
import io.flaredb.client.internal.routing.StoreHealth;
import io.flaredb.client.internal.session.RegionSessions;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.MemberProbe;
import io.flaredb.client.internal.spi.WatchTransport;
import io.flaredb.client.internal.transport.ChannelPool;
import io.flaredb.client.internal.transport.ClientIdentity;
import io.flaredb.client.internal.transport.ClientThreads;
import io.flaredb.client.internal.transport.RelaySelector;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.client.tso.TimestampRange;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.PdLocator;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.SplitRegionResponse;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.LongFunction;
import org.jspecify.annotations.Nullable;

/**
 * The backend for a cluster that is reached over gRPC through its placement driver. Thread-safe.
 */
public final class RemoteBackend implements Backend {
    private static final int OVERLOAD_FACTOR = 4;
    private static final Duration MAX_OVERLOAD_TIMEOUT =
            FlareDbOptions.defaults().timeout().multipliedBy(OVERLOAD_FACTOR);

    /** The unary calls of one method that may be in flight to a store. */
    private static final int MAX_CALLS = 512;

    /** Lower, because these calls share their connection with renewals. */
    private static final int MAX_COORDINATION_CALLS = 128;

    private final ClientThreads threads;
    private final ChannelPool channels;

    /**
     * A node serves the PD and a store on one port. Separate connections keep large values from
     * delaying timestamps, and the PD's responses from hiding a stalled store.
     */
    private final ChannelPool pdChannels;

    /**
     * The application's watches have their own connections and threads, so they delay no request.
     */
    private final ChannelPool watchChannels;

    /**
     * Keeps leases and locks out of the queues and socket buffers that bulk transfers fill, and off
     * the threads that a direct executor can block.
     */
    private final ChannelPool coordinationChannels;

    /** Route probes are frequent during a failover, and must not delay renewals. */
    private final ChannelPool probeChannels;

    private final RetryLoop retry;

    /** The failures of other requests must not lengthen the backoff of a renewal. */
    private final RetryLoop renewalRetry;

    /** The timeouts and retries of a burst of other requests must not delay those of a renewal. */
    private final Timer coordinationTimer;

    private final RegionSessions sessions = new RegionSessions(System::currentTimeMillis);
    private final PlacementClient placement;
    private final PdAdmin pdAdmin;
    private final RegionAdmin regionAdmin;
    private final RemoteKvSender kv;
    private final RemoteKvSender coordinationKv;
    private final RemoteKvSender renewalKv;
    private final WatchTransport watches;
    private final WatchTransport lockWatches;
    private final TimestampStream timestamps;

    /**
     * Creates the backend. Connections are opened on first use.
     *
     * @param endpoints a comma-separated list of "host:port"
     * @param endpointsOnly whether to connect to no other address
     * @param threads closed with this backend
     * @param timer must remain open until this backend is closed
     * @throws InvalidRequestException if an address is malformed
     */
    public RemoteBackend(
            String endpoints,
            boolean endpointsOnly,
            ClientIdentity identity,
            ClientMetrics metrics,
            ClientThreads threads,
            Timer timer) {
        // Parse before creating anything that must be closed.
        List<HostAndPort> addresses = parseEndpoints(endpoints);
        this.threads = threads;
        this.channels = threads.newRequestPool(identity);
        this.pdChannels = threads.newRequestPool(identity);
        this.coordinationChannels = threads.newCoordinationPool(identity);
        this.probeChannels = threads.newProbePool(identity);
        this.retry = new RetryLoop(timer, metrics, threads::tryAcquireRetry);
        this.coordinationTimer = threads.newTimer(ClientThreads.LEASE_TIMER);
        this.renewalRetry =
                new RetryLoop(coordinationTimer, metrics, threads::tryAcquireCoordinationRetry);
        PdConnection pd = new PdConnection(addresses, pdChannels, timer);
        this.placement = new PlacementClient(pd, retry);
        this.pdAdmin = new PdAdmin(pd, placement);
        StoreHealth health = new StoreHealth(System::nanoTime);
        RegionLocator locator = new RegionLocator(placement, health);
        StoreRpcClient stores =
                new StoreRpcClient(
                        channels,
                        locator,
                        health,
                        timer,
                        burstLimit(identity, new CallLimiter(MAX_CALLS, timer), null));
        this.kv = newSender(locator, stores, retry);
        this.regionAdmin = new RegionAdmin(locator, stores, retry);

        this.watchChannels = threads.newWatchPool(identity);
        this.watches =
                new RemoteWatchTransport(
                        watchChannels,
                        locator,
                        new StoreRpcClient(watchChannels, locator, health, timer, null),
                        retry,
                        timer);
        // A burst of other requests can make a healthy leader suspect.
        StoreHealth coordinationHealth = new StoreHealth(System::nanoTime);
        RegionLocator coordinationLocator = locator.fork(coordinationHealth);
        CallLimiter limiter = new CallLimiter(MAX_COORDINATION_CALLS, coordinationTimer);
        Function<KvMethod<?, ?>, StoreRpcClient> storesExempting =
                exempt ->
                        new StoreRpcClient(
                                coordinationChannels,
                                coordinationLocator,
                                coordinationHealth,
                                coordinationTimer,
                                burstLimit(identity, limiter, exempt));
        StoreRpcClient coordinationStores = storesExempting.apply(KvMethod.CAS_GET_VERSION);
        this.coordinationKv = newSender(coordinationLocator, coordinationStores, renewalRetry);
        this.renewalKv =
                newSender(
                        coordinationLocator,
                        storesExempting.apply(KvMethod.LEASE_KEEP_ALIVE),
                        renewalRetry);
        this.lockWatches =
                new RemoteWatchTransport(
                        coordinationChannels,
                        coordinationLocator,
                        coordinationStores,
                        retry,
                        timer);
        this.timestamps = new TimestampStream(pd, timer);
        RelaySelector.install(
                new RelaySelector.Pools(
                        probeChannels,
                        pdChannels,
                        List.of(coordinationChannels, pdChannels, channels, watchChannels),
                        threads.searchPermits()),
                addresses,
                endpointsOnly,
                placement::cachedClusterId,
                metrics,
                timer);
        identity.poll(timer);
    }

    /** Returns null for a store, because two stores could otherwise wait for each other. */
    private static StoreRpcClient.@Nullable BurstLimit burstLimit(
            ClientIdentity identity, CallLimiter limiter, @Nullable KvMethod<?, ?> exempt) {
        return identity.isStore() ? null : new StoreRpcClient.BurstLimit(limiter, exempt);
    }

    private RemoteKvSender newSender(
            RegionLocator locator, StoreRpcClient stores, RetryLoop readRetry) {
        var reader = new RegionRequestSender(locator, stores, readRetry, /* staleReads= */ false);
        var writer = new IdempotentWriter(reader, locator, stores, retry, sessions);
        return new RemoteKvSender(reader, writer, channels.hasTls(), null);
    }

    private static List<HostAndPort> parseEndpoints(String endpoints) {
        try {
            return PdLocator.split(endpoints).stream().map(HostAndPort::parseReachable).toList();
        } catch (IllegalArgumentException e) {
            throw new InvalidRequestException(String.valueOf(e.getMessage()), e);
        }
    }

    @Override
    public KvSender kv() {
        return kv;
    }

    @Override
    public KvSender coordinationKv() {
        return coordinationKv;
    }

    @Override
    public KvSender renewalKv() {
        return renewalKv;
    }

    @Override
    public Duration coordinationTimeout(Duration timeout) {
        return coordinationChannels.hasSlowServer()
                ? Comparators.max(
                        timeout,
                        Comparators.min(
                                timeout.multipliedBy(OVERLOAD_FACTOR), MAX_OVERLOAD_TIMEOUT))
                : timeout;
    }

    @Override
    public KvSender kv(RequestId callerId) {
        return kv.withCallerId(callerId);
    }

    @Override
    public KvSender kvWithOwnSessions() {
        return kv.withOwnSessions();
    }

    @Override
    public void bindTo(long clusterId) {
        placement.pinClusterId(clusterId);
    }

    @Override
    public WatchTransport watches() {
        return watches;
    }

    @Override
    public WatchTransport lockWatches() {
        return lockWatches;
    }

    @Override
    public CompletableFuture<TimestampRange> timestamps(int count, Deadline deadline) {
        return timestamps.next(count, deadline);
    }

    @Override
    public <Q, R> R queryPd(
            MethodDescriptor<Q, R> method, LongFunction<Q> request, Deadline deadline) {
        return pdAdmin.query(method, request, deadline);
    }

    @Override
    public <Q, R> R changePd(
            MethodDescriptor<Q, R> method,
            LongFunction<Q> request,
            String unknownOutcome,
            Deadline deadline) {
        return pdAdmin.change(method, request, unknownOutcome, deadline);
    }

    @Override
    public CompletableFuture<Long> clusterId(Deadline deadline) {
        return placement.clusterId(deadline);
    }

    @Override
    public List<MemberProbe> probePdMembers(Deadline deadline) {
        return pdAdmin.probeMembers(deadline);
    }

    @Override
    public List<String> checkWritable(RegionInfo region, Deadline deadline) {
        return regionAdmin.checkWritable(region, deadline);
    }

    @Override
    public List<StoreInfo> stores(Deadline deadline) {
        return pdAdmin.stores(deadline);
    }

    @Override
    public CompactionResult compactStore(long storeId, Deadline deadline) {
        return new StoreAdmin(placement, pdAdmin, channels, retry).compact(storeId, deadline);
    }

    @Override
    public List<RegionInfo> regions(Deadline deadline) {
        return pdAdmin.regions(deadline);
    }

    @Override
    public CompletableFuture<SplitRegionResponse> splitRegion(
            Bytes key, boolean autoMerge, Deadline deadline) {
        return regionAdmin.split(key, autoMerge, deadline);
    }

    @Override
    public Region mergeRegion(RegionInfo target, long sourceId, Deadline deadline) {
        return regionAdmin.merge(target.id(), sourceId, deadline);
    }

    public RegionAdmin regionAdmin() {
        return regionAdmin;
    }

    public RecoveryClient recovery() {
        return new RecoveryClient(pdAdmin, retry);
    }

    @Override
    public void close() {
        retry.close(); // first, so that calls that fail during shutdown are not retried
        renewalRetry.close();
        timestamps.close();
        probeChannels.close();
        watchChannels.close();
        pdChannels.close();
        coordinationChannels.close();
        channels.close();
        coordinationTimer.close();
        threads.close();
    }
}
