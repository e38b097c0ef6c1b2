package io.flaredb.server.stall;

import io.flaredb.raft.group.RaftGroup;
import io.flaredb.rpc.logging.LogBurstLimiter;
import io.flaredb.server.change.ChangeContext;
import io.flaredb.server.change.LeaderTransfer;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.engine.StorageEngine;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Transfers leadership to other stores while this store cannot serve clients. Raft heartbeats need
 * neither the disk, nor the state machine, nor the server's event loops, so the store would
 * otherwise remain leader.
 *
 * <p>The detector samples its {@link StallProbe}s once per second on a loop of its own, because it
 * must also act while the control loop is blocked.
 */
public final class StallDetector implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(StallDetector.class);
    private static final LogBurstLimiter TRANSFER_LOG =
            new LogBurstLimiter(log, Level.WARN, "leadership transfers of stalled regions");

    /**
     * The number of checks between two transfers of a region. Writes are rejected during each
     * attempt, and leadership must not circulate quickly if all replicas are stalled.
     */
    private static final int CHECKS_BETWEEN_TRANSFERS = 30;

    private final StorageEngine engine;
    private final Supplier<Collection<RegionPeer>> regions;
    private final ControlLoop timer;
    private final ChangeContext transfers;

    // Owned by the timer thread.
    private final StallProbe disk;
    private final List<StallProbe> probes = new ArrayList<>();
    private final Map<RegionPeer, RegionWatch> watches = new HashMap<>();

    private volatile boolean stalled;

    /**
     * Creates a detector that watches the disk and the state machines once it is started. It owns
     * the loop of {@code transfers}.
     */
    public StallDetector(
            ChangeContext transfers,
            StorageEngine engine,
            Supplier<Collection<RegionPeer>> regions) {
        this.engine = engine;
        this.regions = regions;
        this.timer = transfers.loop;
        this.transfers = transfers;
        this.disk =
                StallProbe.ofDisk(() -> engine.raftLogs().busyNanos(), timer.scheduler()::nanoTime);
    }

    /**
     * Starts the checks. Call it at most once.
     *
     * @param storeProbes further resources that all regions of the store need
     */
    public void start(List<StallProbe> storeProbes) {
        probes.addAll(storeProbes);
        timer.repeat(Duration.ofSeconds(1), this::check);
    }

    private void check() {
        Set<RegionPeer> replicated =
                regions.get().stream()
                        .filter(region -> region.descriptor().getPeersCount() > 1)
                        .collect(Collectors.toSet());
        watches.keySet().retainAll(replicated);
        if (replicated.isEmpty()) {
            stalled = false;
            return;
        }
        boolean diskIsStalled = disk.sample();
        String storeProblem = null;
        for (StallProbe probe : probes) {
            if (probe.sample()) {
                storeProblem = probe.problem();
            }
        }
        boolean anyProblem = diskIsStalled;
        for (RegionPeer region : replicated) {
            anyProblem |=
                    watches.computeIfAbsent(region, RegionWatch::new)
                            .check(storeProblem, diskIsStalled);
        }
        stalled = anyProblem;
    }

    /** Returns whether the last check found a stall. Thread-safe. */
    public boolean isStalled() {
        return stalled;
    }

    /** Stops the checks and waits for a running one. */
    @Override
    public void close() {

        timer.close();
    }

    /** The detector's state for one region. */
    private final class RegionWatch {
        private final RegionPeer region;
        private final StallProbe apply;
        private @Nullable Long indexAtDiskStall;
        private int checksUntilNextTransfer;

        RegionWatch(RegionPeer region) {
            this.region = region;
            this.apply = StallProbe.ofApply(() -> region.query(RaftGroup::applyingIndex, 0L));
        }

        /** Returns whether this store cannot serve the region. */
        boolean check(@Nullable String storeProblem, boolean diskIsStalled) {
            String problem = apply.sample() ? apply.problem() : storeProblem;
            if (diskIsStalled) {
                problem = commitsWithoutThisStore() ? disk.problem() : null;
            } else {
                indexAtDiskStall = null;
            }
            if (checksUntilNextTransfer > 0) {
                checksUntilNextTransfer--;
            } else if (problem != null && region.isElected()) {
                TRANSFER_LOG.log("{}; transferring leadership of region {}", problem, region.id());
                new LeaderTransfer(transfers, region, null)
                        .start()
                        .whenComplete((_, failure) -> onTransferEnded(failure));
                checksUntilNextTransfer = CHECKS_BETWEEN_TRANSFERS;
            }
            return problem != null;
        }

        /**
         * A store with a stalled disk cannot vote. Entries that are applied during the stall prove
         * that the other replicas form a quorum and can elect a leader.
         */
        private boolean commitsWithoutThisStore() {
            long index = engine.appliedIndex(region.id());
            if (indexAtDiskStall == null) {
                indexAtDiskStall = index;
            }
            return indexAtDiskStall != index;
        }

        private void onTransferEnded(@Nullable Throwable failure) {
            // The stall can also delay the result of a successful transfer.
            if (failure != null && region.isElected()) {
                log.info(
                        "leadership transfer of region {} failed: {}",
                        region.id(),
                        failure.getMessage());
            }
        }
    }
}
