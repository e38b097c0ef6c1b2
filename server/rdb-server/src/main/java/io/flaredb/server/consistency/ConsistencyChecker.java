package io.flaredb.server.consistency;

import static io.flaredb.proto.limit.HeartbeatLimits.MAX_INCONSISTENCIES;

import com.google.common.collect.Comparators;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.Inconsistency;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.server.apply.ChecksumResults;
import io.flaredb.server.change.StoreAdminClient;
import io.flaredb.server.checkpoint.DisputeFiles;
import io.flaredb.server.consistency.ReplicaComparison.Outcome;
import io.flaredb.server.consistency.ReplicaComparison.Verdict;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.ReplicaLifecycle;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.micrometer.core.instrument.Counter;
import java.time.Duration;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Requests consistency checks for this store's replicas, and acts on the result of every check,
 * including an operator's. The models are CockroachDB's consistency queue and etcd's corruption
 * check.
 *
 * <p>A replica is due until a majority has confirmed its checksum, and again after one period. Any
 * check confirms all replicas, so a region has about one check per period. A restart forgets the
 * confirmations, because the disk may have changed meanwhile. An unchecked copy stays due until the
 * check after its confirmation, which stores that. Control loop only, unless noted.
 */
public final class ConsistencyChecker {
    private static final Logger log = LoggerFactory.getLogger(ConsistencyChecker.class);

    private static final Duration REQUEST_INTERVAL = Duration.ofMillis(500);

    /** The minimum time between two requests for one region, unless the period is shorter. */
    private static final Duration RETRY_INTERVAL = Duration.ofSeconds(10);

    /** The missing peer may be down for days, and each check reads the whole region. */
    private static final Duration UNCONFIRMED_RETRY_DELAY = Duration.ofMinutes(5);

    /** A replica whose check exceeds this limit is not confirmed, so it stays due. */
    private static final int MAX_COMPARISONS = 64;

    private static final int MAX_NAMED_STORES = 8;

    private final ControlLoop loop;
    private final StorageEngine engine;
    private final PeerRegistry regions;
    private final ReplicaLifecycle lifecycle;
    private final StoreAdminClient otherStores;
    private final DisputeFiles disputeFiles;

    private final Duration period;
    private final Duration retryInterval;
    private final Runnable triggerHeartbeat;
    private final Map<Verdict, Counter> verdicts = new EnumMap<>(Verdict.class);
    private final VerifiedRanges verified = new VerifiedRanges();
    private final Map<RegionId, Finding> findings = new HashMap<>();
    private final Map<RegionId, Long> attemptNanos =
            new HashMap<>(); // only those that delay a request
    private final Map<ChecksumResults.Result, CompletableFuture<Verdict>> comparisons =
            new HashMap<>();
    private volatile List<Inconsistency> published = List.of();

    /** A difference at a log index. Only a later check can resolve it. */
    private record Finding(long index, long foundNanos, Inconsistency report) {}

    /** Creates a checker. It calls {@code triggerHeartbeat} when its findings have changed. */
    public ConsistencyChecker(
            ControlLoop loop,
            StorageEngine engine,
            PeerRegistry regions,
            ReplicaLifecycle lifecycle,
            StoreAdminClient otherStores,
            DisputeFiles disputeFiles,
            Duration period,
            MetricGroup metrics,
            Runnable triggerHeartbeat) {
        this.loop = loop;
        this.engine = engine;
        this.regions = regions;
        this.lifecycle = lifecycle;
        this.otherStores = otherStores;
        this.disputeFiles = disputeFiles;
        this.period = period;
        this.retryInterval = Comparators.min(period, RETRY_INTERVAL);
        this.triggerHeartbeat = triggerHeartbeat;
        for (Verdict verdict : Verdict.values()) {
            verdicts.put(
                    verdict,
                    metrics.counter(
                            "flaredb.consistency.checks",
                            "Comparisons of this store's replicas with their peers",
                            "result",
                            verdict.name().toLowerCase(Locale.ROOT)));
        }
        if (engine.regions().keySet().stream()
                .allMatch(id -> engine.raftLogs().log(id).lastIndex() == 0)) {
            verified.add(KeyRange.ALL, loop.scheduler().nanoTime()); // a new store has no data
        }
    }

    /**
     * Starts the checks. Call it from any thread, before the registered replicas start.
     *
     * @param reported the findings that the placement driver has stored, by store ID
     */
    public void start(Map<Long, List<Inconsistency>> reported) {
        reported.forEach((storeId, reports) -> reports.forEach(each -> resume(storeId, each)));
        disputeFiles.stored().forEach(this::resume);
        publish();
        regions.observeChecksums(
                (replica, result) -> loop.execute(() -> onChecksum(replica, result)));
        regions.setExportCheck((replica, receiverStoreId) ->
                loop.submit(() ->
                        loop.start(
                                "ExportCheck",
                                replica.id(),
                                new ExportCheck(loop, replica, receiverStoreId, this)::run)));
        loop.schedule(REQUEST_INTERVAL, this::checkNextReplica);
    }

    /** A peer's finding also counts, because this store may have stopped before it had its own. */
    private void resume(long storeId, Inconsistency report) {
        RegionPeer replica = regions.find(new RegionId(report.getRegionId()));
        if (replica == null) {
            return;
        }
        List<Long> differing = report.getDifferingStoreIdsList();
        if (storeId == replica.self().getStoreId()) {
            findings.put(replica.id(), new Finding(0, loop.scheduler().nanoTime(), report));
            if (!report.getRebuilding()) {
                replica.dispute().decide(0, differing, false);
            } else if (!engine.installStates().isInstalling(replica.id())) {
                replica.dispute().suspect(differing); // it may still have the damaged data
            }
        } else if (!report.getRebuilding()
                && RegionDescriptors.peerOn(replica.descriptor(), storeId) != null) {
            replica.dispute().suspect(List.of(storeId));
        }
    }

    /** A split or merge may have moved the disputed range to other regions. */
    private void resume(Region dispute) {
        KeyRange range = ByteStrings.toRange(dispute.getStartKey(), dispute.getEndKey());
        overlapping(range)
                .filter(replica -> !engine.installStates().isInstalling(replica.id()))
                .forEach(replica -> replica.dispute().suspect(storeIds(dispute.getPeersList())));
    }

    private Stream<RegionPeer> overlapping(KeyRange range) {
        return regions.all().stream().filter(each -> !each.range().intersect(range).isEmpty());
    }

    private void saveDisputes() {
        disputeFiles.update(
                regions.all().stream()
                        .filter(replica -> replica.dispute().isOpen())
                        .map(ConsistencyChecker::withOpposingPeers)
                        .toList());
    }

    private static Region withOpposingPeers(RegionPeer replica) {
        List<Long> opposing = replica.dispute().opposingStoreIds();
        Region region = replica.descriptor();
        return region.toBuilder()
                .clearPeers()
                .addAllPeers(
                        region.getPeersList().stream()
                                .filter(peer -> opposing.contains(peer.getStoreId()))
                                .toList())
                .build();
    }

    /** Returns the unresolved findings, first those that need the operator. Thread-safe. */
    public List<Inconsistency> findings() {
        return published;
    }

    private void checkNextReplica() {
        Futures.started(this::requestDueCheck)
                .exceptionally(failure -> {
                    log.debug("a consistency check did not start and will be retried", failure);
                    return REQUEST_INTERVAL;
                })
                .thenAccept(delay -> loop.schedule(delay, this::checkNextReplica));
    }

    /** Requests at most one check. Completes with the time until the next call. */
    private CompletableFuture<Duration> requestDueCheck() {
        regions.checkRunning();
        saveDisputes(); // splits and changes of peers also open and end them
        long nowNanos = loop.scheduler().nanoTime();
        verified.expire(nowNanos - period.toNanos());
        attemptNanos.values().removeIf(nanos -> nowNanos - nanos >= retryInterval.toNanos());
        if (findings.keySet().removeIf(id -> !engine.regions().containsKey(id))) {
            publish();
        }
        List<RegionPeer> due = regions.all().stream().filter(this::isDue).toList();
        if (due.isEmpty()) {
            return CompletableFuture.completedFuture(retryInterval);
        }
        List<RegionPeer> ready = due.stream().filter(this::isReady).toList();
        if (ready.isEmpty() || !regions.checksumWorker().isBelowRateLimit()) {
            return CompletableFuture.completedFuture(REQUEST_INTERVAL);
        }
        RegionPeer replica = choose(ready);
        attemptNanos.put(replica.id(), nowNanos);
        return request(replica).thenApply(done -> REQUEST_INTERVAL);
    }

    /**
     * Replicas that reject requests get at least half of the checks. A fixed order would let
     * regions whose checks fail starve the others.
     */
    private RegionPeer choose(List<RegionPeer> ready) {
        var random = loop.scheduler().random();
        List<RegionPeer> urgent = ready.stream().filter(each -> each.dispute().isOpen()).toList();
        List<RegionPeer> candidates = urgent.isEmpty() || random.nextBoolean() ? ready : urgent;
        return candidates.get(random.nextInt(candidates.size()));
    }

    private boolean isDue(RegionPeer replica) {
        return findings.containsKey(replica.id())
                || replica.dispute().isOpen()
                || engine.applyState(replica.id()).isUncheckedCopy()
                || (replica.descriptor().getPeersCount() > 1 && !verified.covers(replica.range()));
    }

    private boolean isReady(RegionPeer replica) {
        return replica.state().leader() != null && !attemptNanos.containsKey(replica.id());
    }

    /**
     * The rate limit counts the checksums that this store computes. A lagging replica would
     * therefore exceed it on the other stores, so the replica must first pass a ReadIndex request.
     *
     * @return the ID of the check, once it is committed
     */
    CompletableFuture<Long> request(RegionPeer replica) {
        RaftPeer leader = replica.state().leader();
        long checkId = loop.scheduler().random().nextLong();
        return replica.group()
                .readIndex(RaftGroup.Consistency.READ_INDEX)
                .thenComposeAsync(
                        index ->
                                leader == null || replica.isLeader()
                                        ? Futures.thenReturn(
                                                replica.propose(
                                                        new RaftCommand.ComputeHash(checkId)),
                                                checkId)
                                        : otherStores.startCheck(
                                                replica.descriptor(), leader.storeId()),
                        loop);
    }

    private void onChecksum(RegionPeer replica, ChecksumResults.Result own) {
        if (comparisons.size() < MAX_COMPARISONS) {
            compare(replica, own);
        } else {
            verified.remove(own.bounds().range());
        }
    }

    /** Starts a comparison, or joins the running one. Completes after acting on the verdict. */
    CompletableFuture<Verdict> compare(RegionPeer replica, ChecksumResults.Result own) {
        attemptNanos.put(replica.id(), loop.scheduler().nanoTime());
        CompletableFuture<Verdict> verdict = comparisons.get(own);
        if (verdict == null) {
            var comparison =
                    new ReplicaComparison(
                            loop,
                            otherStores,
                            replica,
                            own,
                            peer -> onDiffering(replica, own, peer));
            verdict =
                    loop.start("ReplicaComparison", replica.id(), comparison::run)
                            .thenApply(outcome -> {
                                onCompared(replica, own, outcome);
                                saveDisputes();
                                return outcome.verdict();
                            });
            comparisons.put(own, verdict);
            Futures.always(verdict, () -> comparisons.remove(own));
        }
        return verdict;
    }

    /** The verdict may have to wait for a slow peer, and the replica must not serve until then. */
    private void onDiffering(RegionPeer replica, ChecksumResults.Result own, Peer peer) {
        if (hasCheckedData(replica, own)) {
            replica.dispute().suspect(own.index(), peer.getStoreId());
            saveDisputes();
        }
    }

    /** A snapshot may have replaced the data that was checked. */
    private boolean hasCheckedData(RegionPeer replica, ChecksumResults.Result own) {
        return regions.find(replica.id()) == replica
                && engine.replicas().generation(replica.id()) == own.generation();
    }

    private void onCompared(RegionPeer replica, ChecksumResults.Result own, Outcome outcome) {
        Objects.requireNonNull(verdicts.get(outcome.verdict())).increment();
        Finding known = findings.get(replica.id());
        if ((known != null && known.index() > own.index())
                || replica.dispute().isSuperseded(own.index())) {
            return;
        }
        if (outcome.verdict() == Verdict.CONSISTENT) {
            replica.checksums().confirm(own);
        } else if (outcome.verdict() == Verdict.UNCONFIRMED && known == null) {
            Duration delay = Comparators.min(period, UNCONFIRMED_RETRY_DELAY);
            attemptNanos.put(replica.id(), loop.scheduler().nanoTime() + delay.toNanos());
        }
        if (outcome.verdict() == Verdict.CONSISTENT || outcome.verdict() == Verdict.UNCONFIRMED) {
            verified.add(own.bounds().range(), loop.scheduler().nanoTime());
            replica.dispute().decide(own.index(), List.of(), false);
            if (known != null && !isRecentRebuild(known)) {
                findings.remove(replica.id());
                log.info("region {}: the replica agrees with the majority again", replica.id());
                publish();
            }
        } else if (outcome.verdict() != Verdict.INCOMPLETE) {
            // A split or merge may have moved the damage to another region.
            verified.remove(own.bounds().range());
            overlapping(own.bounds().range())
                    .filter(each -> !each.id().equals(replica.id()))
                    .forEach(each -> each.dispute().suspect(storeIds(outcome.differing())));
            if (hasCheckedData(replica, own)) {
                onDifference(replica, own.index(), outcome);
            }
        }
    }

    /** A rebuild can end within milliseconds, and events and alerts only sample the findings. */
    private boolean isRecentRebuild(Finding finding) {
        return finding.report().getRebuilding()
                && loop.scheduler().nanoTime() - finding.foundNanos() < retryInterval.toNanos();
    }

    private void onDifference(RegionPeer replica, long index, Outcome outcome) {
        boolean isMinority = outcome.verdict() == Verdict.MINORITY;
        List<Long> differing = storeIds(outcome.differing());
        replica.dispute().decide(index, differing, isMinority);
        List<Long> copies = storeIds(outcome.uncheckedCopies());
        String uncounted =
                copies.isEmpty()
                        ? ""
                        : " (not counted: the unchecked snapshot on %s)"
                                .formatted(describe(copies));
        String description =
                (isMinority
                                ? "its replica of region %s differs from the majority (%s), and is being rebuilt from it"
                                : "its replica of region %s differs from %s, and no majority agrees%s, so the region"
                                        + " rejects writes and linearizable reads; start any stopped store, or compare with 'flaredb region check-consistency %1$s' and remove the wrong replicas")
                        .formatted(replica.id(), describe(differing), uncounted);
        if (isMinority && !engine.spaceGuard().hasAmpleSpace()) {
            description += "; the store may need more free disk space for that";
        }
        Inconsistency report =
                Inconsistency.newBuilder()
                        .setRegionId(replica.id().value())
                        .setDescription(description)
                        .setRebuilding(isMinority)
                        .addAllDifferingStoreIds(differing)
                        .build();
        Finding known =
                findings.put(replica.id(), new Finding(index, loop.scheduler().nanoTime(), report));
        if (known == null || !known.report().equals(report)) {
            log.error("this store is inconsistent at log index {}: {}", index, description);
            publish();
        }
        if (isMinority) {
            lifecycle
                    .rebuild(replica, outcome.differing())
                    .whenComplete((done, failure) -> {
                        if (failure != null) {
                            log.warn(
                                    "region {}: the rebuild follows the next check: {}",
                                    replica.id(),
                                    failure.getMessage());
                        }
                    });
        }
    }

    private static List<Long> storeIds(List<Peer> peers) {
        return peers.stream().map(Peer::getStoreId).sorted().limit(MAX_NAMED_STORES).toList();
    }

    private static String describe(List<Long> storeIds) {
        return storeIds.stream()
                .map(Long::toUnsignedString)
                .collect(Collectors.joining(", ", storeIds.size() == 1 ? "store " : "stores ", ""));
    }

    private void publish() {
        published =
                findings.values().stream()
                        .map(Finding::report)
                        .sorted(
                                Comparator.comparing(Inconsistency::getRebuilding)
                                        .thenComparingLong(Inconsistency::getRegionId))
                        .limit(MAX_INCONSISTENCIES)
                        .toList();
        triggerHeartbeat.run();
    }
}
