package io.flaredb.raft.snapshot;

import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.StateMachine;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.shaded.jraft.entity.RaftOutter.SnapshotMeta;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.ReplicaStorage;
import io.flaredb.storage.raftlog.RaftLog;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Brings a replica back whose installation of another's records was cut short by a crash: it has
 * neither the old records nor the new. It fetches them from whichever member answers, and only then
 * takes part in its group again; before, it neither votes nor answers, as if it were down.
 *
 * <p>Its log and its vote are kept: what it has acknowledged stays acknowledged. Only once the
 * records are installed the library drops a log that they reach beyond: earlier, a replica whose
 * restoring is cut short would refuse the records of those who are not as far, for good.
 */
public final class SnapshotInstallRecovery implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(SnapshotInstallRecovery.class);
    private static final long RETRY_MILLIS = 500;

    private final RegionId region;
    private final ReplicaStorage replicas;
    private final SnapshotFetcher fetch;
    private final StateMachine<?> machine;
    private final Runnable then;
    private final Consumer<Throwable> onFailure;
    private final CountDownLatch closing = new CountDownLatch(1);
    private final Thread thread;
    private volatile @Nullable SnapshotReceiver receiving;

    /**
     * @param machine knows members to ask besides those of the last snapshot
     * @param then starts the replica
     */
    public SnapshotInstallRecovery(
            RegionId region,
            ReplicaStorage replicas,
            SnapshotFetcher fetch,
            StateMachine<?> machine,
            Runnable then,
            Consumer<Throwable> onFailure) {
        this.region = region;
        this.replicas = replicas;
        this.fetch = fetch;
        this.machine = machine;
        this.then = then;
        this.onFailure = onFailure;
        this.thread =
                Thread.ofPlatform()
                        .daemon()
                        .name("raft-restore-" + region.value())
                        .unstarted(this::run);
    }

    public void start() {
        thread.start();
    }

    /** Gives up, unless it is done; waits for it in any case. */
    @Override
    public void close() {
        closing.countDown();
        SnapshotReceiver receiver = receiving;
        if (receiver != null) {
            receiver.giveUp();
        }
        boolean interrupted = false;
        while (thread != Thread.currentThread() && thread.isAlive()) {
            try {
                thread.join();
            } catch (InterruptedException e) {
                interrupted = true; // it uses the engine
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    private void run() {
        LOG.warn(
                "region {} was being installed when this store stopped: fetching it again", region);
        try {
            while (!restoredBySomebody()) {
                if (closing.await(RETRY_MILLIS, TimeUnit.MILLISECONDS)) {
                    return;
                }
            }
            then.run();
        } catch (InterruptedException e) {
            LOG.warn("interrupted; the region stays as it is until this store starts again");
        } catch (RuntimeException | Error e) {
            onFailure.accept(e);
        }
    }

    private boolean restoredBySomebody() throws InterruptedException {
        Set<RaftPeer> members = members();
        if (members.isEmpty()) {
            LOG.warn("region {} knows no other member to fetch its records from", region);
        }
        for (RaftPeer member : members) {
            if (closing.getCount() == 0) {
                return false;
            }
            SnapshotReceiver receiver = fetch.startAny(member, minIndex());
            receiving = receiver;
            if (closing.getCount() == 0) {
                receiver.giveUp(); // who closes may have looked too early
            }
            receiver.join();
            ReceivedSnapshot fetched = receiver.getReader();
            if (fetched != null) {
                fetched.install(replicas, region, machine);
                return true;
            }
            LOG.info("region {} not from {}: {}", region, member, receiver.getErrorMsg());
        }
        return false;
    }

    /** Records that reach this far fit the log as it is. */
    private long minIndex() {
        RaftLog log = replicas.log(region);
        byte[] noted = log.snapshot();
        long known = noted == null ? 0 : MetadataSnapshot.parse(noted).getLastIncludedIndex();
        return Math.max(known, log.firstIndex() - 1);
    }

    private Set<RaftPeer> members() {
        Set<RaftPeer> known = new LinkedHashSet<>(machine.lastMembers());
        byte[] noted = replicas.log(region).snapshot();
        if (noted != null) {
            SnapshotMeta meta = MetadataSnapshot.parse(noted);
            meta.getPeersList().forEach(name -> known.add(PeerIdCodec.parse(name)));
        }
        known.remove(fetch.self());
        return known;
    }
}
