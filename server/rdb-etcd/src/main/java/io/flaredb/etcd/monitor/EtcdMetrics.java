package io.flaredb.etcd.monitor;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.StatusRequest;
import io.flaredb.etcd.proto.StatusResponse;
import io.flaredb.etcd.service.KeySpaceClient;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.rpc.http.HttpReply;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.rpc.monitor.RpcMetrics;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.engine.StorageEngine;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Timer;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.IntSupplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * The series of etcd's alert rules for one key space, as this node sees it. They have their own
 * registry, because they lack FlareDB's prefix, and a node may serve several key spaces or collect
 * no other metrics. Thread-safe.
 */
public final class EtcdMetrics implements AutoCloseable {
    /** Scrapes within this time share a response, so that their rate does not affect their cost. */
    private static final Duration REUSE = Duration.ofMillis(500);

    private static final Duration STATUS_TIMEOUT = Duration.ofSeconds(1);
    private static final KeySpaceRequest STATUS =
            KeySpaceRequest.newBuilder().setStatus(StatusRequest.getDefaultInstance()).build();

    private static final KeySpaceResponse NO_STATUS = KeySpaceResponse.getDefaultInstance();

    private static final Duration[] FSYNC_BUCKETS =
            IntStream.range(0, 14)
                    .mapToObj(i -> Duration.ofMillis(1L << i))
                    .toArray(Duration[]::new);

    private final PrometheusMeterRegistry registry =
            new PrometheusMeterRegistry(PrometheusConfig.DEFAULT);
    private final KeySpaceClient keySpace;
    private final StorageEngine engine;
    private final BooleanSupplier hasLostQuorum;
    private final IntSupplier watchers;
    private final Counter leaderChanges;
    private final AtomicLong countedTerm = new AtomicLong();
    private final Runnable stopObservingFsyncs;

    @GuardedBy("this")
    private @Nullable CompletableFuture<HttpReply> latest;

    @GuardedBy("this")
    private long latestNanos;

    private @Nullable RaftGroup<?> observedGroup; // confined to the one scrape that is running

    public EtcdMetrics(
            KeySpaceClient keySpace,
            StorageEngine engine,
            BooleanSupplier hasLostQuorum,
            IntSupplier watchers) {
        this.hasLostQuorum = hasLostQuorum;
        this.keySpace = keySpace;
        this.engine = engine;
        this.watchers = watchers;
        leaderChanges =
                Counter.builder("etcd.server.leader.changes.seen")
                        .description("New leader terms that this node has seen")
                        .register(registry);
        FunctionCounter.builder(
                        "etcd.server.proposals.failed", keySpace, KeySpaceClient::failedWrites)
                .description("Writes that found no leader, timed out or were cancelled")
                .register(registry);
        Timer fsyncs =
                Timer.builder("etcd.disk.wal.fsync.duration")
                        .description("Fsyncs of this node's Raft log")
                        .serviceLevelObjectives(FSYNC_BUCKETS)
                        .register(registry);
        stopObservingFsyncs =
                engine.raftLogs()
                        .observeFsyncs(nanos -> fsyncs.record(nanos, TimeUnit.NANOSECONDS));
    }

    /** Returns an observer for the calls of the key space's port. */
    public RpcMetrics.CallObserver newCallObserver() {
        return new EtcdCallMetrics(registry);
    }

    /** Collects the metrics. It waits for a leader or the replica for at most a second. */
    public synchronized CompletableFuture<HttpReply> scrape() {
        long nowNanos = keySpace.scheduler().nanoTime();
        if (latest == null || (latest.isDone() && nowNanos - latestNanos >= REUSE.toNanos())) {
            latestNanos = nowNanos;
            latest =
                    CompletableFuture.supplyAsync(
                            this::collect, keySpace.scheduler().virtualThreads("etcd-metrics"));
        }
        return latest.copy();
    }

    private HttpReply collect() {
        StatusResponse status = status();
        RegionPeer replica = keySpace.replica();
        boolean hasLeader;
        if (replica == null) {
            hasLeader = !hasLostQuorum.getAsBoolean();
            if (status != null) {
                countLeader(keySpace.header(0).getRaftTerm());
            }
        } else {
            hasLeader = replica.state().leader() != null;
            observeLeaders(replica);
        }
        // A value that is unknown is omitted, because a NaN would disable the rules for hours.
        try (MetricGroup gauges = new MetricGroup(registry)) {
            gauges.flag("etcd.server.has.leader", "1 if this node knows a leader", () -> hasLeader);
            gauges.flag(
                    "etcd.server.is.leader",
                    "1 if this node is the leader",
                    () -> replica != null && replica.isLeader());
            if (status != null) {
                gauges.gauge(
                        "etcd.mvcc.db.total.size.in.bytes",
                        "Estimated size of the key space",
                        status::getDbSize);
            }
            if (status != null && replica != null) {
                gauges.gauge(
                        "etcd.server.quota.backend.bytes",
                        "Size of the key space at which this node's disk would reject writes",
                        () -> (double) (status.getDbSize() + engine.diskSpace().writableBytes()));
            }
            // Scripts compare the values with whole numbers as etcd prints them.
            String series = registry.scrape().replace(".0\n", "\n");
            // The registry would remove the suffix _total from the name of a gauge.
            return HttpReply.metrics(
                    series
                            + """
                            # HELP etcd_debugging_mvcc_watcher_total Watchers on this node
                            # TYPE etcd_debugging_mvcc_watcher_total gauge
                            etcd_debugging_mvcc_watcher_total %s
                            """
                                    .formatted(watchers.getAsInt()));
        }
    }

    /** Returns the status of this node's replica, or else of the leader, or null. */
    private @Nullable StatusResponse status() {
        CompletableFuture<KeySpaceResponse> response =
                keySpace.readReplica(STATUS, KeySpaceClient.asNode(STATUS_TIMEOUT))
                        .exceptionally(_ -> NO_STATUS);
        KeySpaceResponse result =
                keySpace.scheduler().completeOnTimeout(response, NO_STATUS, STATUS_TIMEOUT).join();
        return result.hasStatus() ? result.getStatus() : null;
    }

    /** A listener also sees the leaders between two scrapes. */
    private void observeLeaders(RegionPeer replica) {
        RaftGroup<?> group = replica.<@Nullable RaftGroup<?>>query(running -> running, null);
        if (group != null && !group.equals(observedGroup)) {
            observedGroup = group;
            group.addListener(state -> {
                if (state.leader() != null
                        && replica.range().contains(keySpace.namespace().prefix())) {
                    countLeader(state.term());
                }
            });
        }
    }

    private void countLeader(long term) {
        if (countedTerm.getAndSet(term) != term) {
            leaderChanges.increment();
        }
    }

    @Override
    public void close() {
        stopObservingFsyncs.run();
        registry.close();
    }
}
