package io.flaredb.server.cluster;

import com.google.common.base.Joiner;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.internal.remote.RemoteBackend;
import io.flaredb.client.internal.session.SessionExpiredException;
import io.flaredb.client.internal.transport.CallFailedException;
import io.flaredb.client.internal.transport.ClientIdentity;
import io.flaredb.client.internal.transport.ClientThreads;
import io.flaredb.client.internal.watcher.WatchConsumer;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.client.tso.TimestampRange;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.UserAgents;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseStatus;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.meta.Region;
import io.flaredb.server.cluster.ClusterClient.PageLimit;
import io.grpc.ChannelCredentials;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A store's client for its own cluster. It routes and retries requests, over gRPC or within the
 * process.
 *
 * <p>Futures fail with the exceptions of the Java API. They may complete on any thread, so
 * dependent stages must not block. Thread-safe.
 */
public interface ClusterClient extends AutoCloseable {
    /** Creates a client that uses gRPC. It opens connections on first use. */
    static ClusterClient connect(
            List<HostAndPort> endpoints, ChannelCredentials credentials, LocalRegions local) {
        return connect(endpoints, credentials, local, null);
    }

    /**
     * The same on the server's event loops. The requests that a loop forwards then share a message
     * without a thread switch.
     */
    static ClusterClient connect(
            List<HostAndPort> endpoints,
            ChannelCredentials credentials,
            LocalRegions local,
            @Nullable EventLoopGroup loops) {
        Timer timer = new Timer("cluster-client-timer");
        return new BackendClusterClient(
                new RemoteBackend(
                        Joiner.on(",").join(endpoints),
                        /* endpointsOnly= */ false,
                        new ClientIdentity(credentials, null, UserAgents.STORE),
                        ClientMetrics.NONE,
                        ClientThreads.unshared(loops),
                        timer),
                local,
                timer);
    }

    /** Returns the reason of a denial, without the store that has reported it. */
    static String reasonOf(AccessDeniedException denial) {
        return denial.getCause() instanceof CallFailedException failed
                ? Objects.requireNonNullElse(failed.status().getDescription(), denial.getMessage())
                : denial.getMessage();
    }

    /** Restricts this client to the store's cluster. Call it before the first request. */
    void bindTo(long clusterId);

    /**
     * Executes a validated request in the regions that contain its keys. A write keeps its request
     * ID if it has one, and can then fail with {@link SessionExpiredException}.
     *
     * @param user has only the {@code on_behalf_of} fields; empty to act as the store
     */
    <Q, R> CompletableFuture<R> send(
            KvMethod<Q, R> method,
            Q request,
            RegionContext user,
            PageLimit limit,
            Deadline deadline);

    /**
     * Like {@link #send}, but makes the first attempt within the process. Only a request that is
     * rejected, outlasts the leadership or has an unknown outcome is sent over the network.
     */
    <Q, R> CompletableFuture<R> sendLocalFirst(
            LocalAttempt<R> attempt,
            KvMethod<Q, R> method,
            Q request,
            RegionContext user,
            PageLimit limit,
            Deadline deadline);

    /** Like {@link #send} for a lease request, but reveals no region boundary through its IDs. */
    <Q, R> CompletableFuture<R> sendScreened(
            KvMethod<Q, R> method,
            Q request,
            RegionContext user,
            PageLimit limit,
            Deadline deadline);

    /** Sends a request as the store, to the region that contains its {@code key} field. */
    <Q, R> CompletableFuture<R> sendByKey(KvMethod<Q, R> method, Q request, Deadline deadline);

    /**
     * Like {@link #sendByKey}, but fails with {@link
     * io.flaredb.client.internal.spi.CrossRegionException} unless the key's region has exactly this
     * range.
     */
    <Q, R> CompletableFuture<R> sendToRange(
            KvMethod<Q, R> method, Q request, KeyRange range, Deadline deadline);

    /**
     * Executes a request within the process, without a retry, if the store leads a region with
     * exactly this range.
     */
    default <Q, R> Optional<CompletableFuture<R>> sendOnceIfLed(
            KvMethod<Q, R> method, Q request, KeyRange range, Deadline deadline) {
        return Optional.empty();
    }

    /** Splits a key's region at that key. The PD does not undo the split. */
    CompletableFuture<?> split(Bytes key, Deadline deadline);

    /** Returns the range of a key's region. It may come from a cache and be outdated. */
    CompletableFuture<KeyRange> locate(Bytes key, Deadline deadline);

    /**
     * Reads leases linearizably. An unavailable region delays only its own leases.
     *
     * @param each receives the state of each lease that could be read; must not block
     * @return completes after all regions; fails if any lease could not be read
     */
    CompletableFuture<Void> readLeases(
            Collection<Bytes> leaseIds,
            boolean withKeyRanges,
            BiConsumer<Bytes, LeaseStatus> each,
            Deadline deadline);

    /**
     * Like {@link #readLeases} for distinct IDs and with key ranges, but reveals no region boundary
     * through them.
     */
    CompletableFuture<Void> readLeasesScreened(
            Collection<Bytes> leaseIds, BiConsumer<Bytes, LeaseStatus> each, Deadline deadline);

    /** See {@link LeaseRangeRequests#addRanges}. */
    CompletableFuture<Void> addLeaseRanges(
            Map<Bytes, List<KeyRange>> added, Consumer<Bytes> onEnded, Deadline deadline);

    /** See {@link LeaseKeyDeletion#start}. */
    CompletableFuture<Map<Bytes, CompletableFuture<Void>>> deleteLeaseKeys(
            Map<Bytes, List<KeyRange>> ranges, Runnable onProgress, Deadline deadline);

    CompletableFuture<TimestampRange> timestamps(int count, Deadline deadline);

    /** Creates a watcher that has not been started. See {@link #send} for {@code user}. */
    WatchConsumer.Source newWatcher(
            KeyRange range, WatchOptions options, RegionContext user, WatchConsumer consumer);

    /** Creates the locks that the store acquires for its callers. Close them before this client. */
    DelegatedLocks newLocks();

    /** Fails the requests and watches in flight. Idempotent. */
    @Override
    void close();

    /** A validated and authorized request whose keys are all in one region that the store leads. */
    interface LocalAttempt<R> {
        long regionId();

        /** Returns whether the store still leads the region. Never blocks. */
        boolean isLeader();

        /**
         * Starts the request. Never blocks.
         *
         * @param assignedId the request ID for a write that has none; otherwise null
         * @return a response, which may have a region error. {@link
         *     io.flaredb.client.OutcomeUnknownException} causes a retry, and any other failure is
         *     final and had no effect.
         */
        CompletableFuture<R> start(@Nullable RequestId assignedId);
    }

    /** Decides when a read of several regions ends its page. */
    interface PageLimit {
        /** Returns whether a response of this size is allowed. */
        boolean fits(long sizeBytes);

        /**
         * Returns whether the read may send another request while it holds entries of this size.
         */
        boolean tryContinue(long heldBytes);
    }

    /** The regions that the store leads. It reads them even without the PD or a route to itself. */
    interface LocalRegions {
        /** Returns the region that contains a key, or null if the store does not lead it. */
        @Nullable Region findLed(Bytes key);

        /**
         * Starts a request as the store. The future fails after any error, including a region
         * error.
         */
        <Q, R> CompletableFuture<R> execute(KvMethod<Q, R> method, Q request);
    }
}
