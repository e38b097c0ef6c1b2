package io.flaredb.raft.snapshot;

import com.google.common.util.concurrent.Uninterruptibles;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.shaded.jraft.entity.RaftOutter.SnapshotMeta;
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
 * Recovers a replica whose snapshot install was interrupted by a crash, which leaves it with
 * neither the old nor the new data. The recovery fetches a snapshot from any reachable member and
 * then starts the replica. Until then the replica neither votes nor responds.
 *
 * <p>The log and hard state are kept, so acknowledged entries are not lost. JRaft discards a log
 * that the snapshot supersedes only after the install has finished. If the log were discarded
 * earlier, another interruption would make the replica permanently reject snapshots from peers with
 * a lower index.
 */
public final class SnapshotInstallRecovery implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(SnapshotInstallRecovery.class);
    private static final long RETRY_MILLIS = 500;

    private final ReplicaContext replica;
    private final SnapshotFetcher fetcher;
    private final Runnable onRecovered;
    private final Consumer<Throwable> onFailure;
    private final CountDownLatch closing = new CountDownLatch(1);
    private final Thread thread;
    private volatile @Nullable SnapshotReceiver currentReceiver;

    /**
     * Creates a recovery that has not been started.
     *
     * @param onRecovered starts the replica after a successful recovery
     */
    public SnapshotInstallRecovery(
            ReplicaContext replica,
            SnapshotFetcher fetcher,
            Runnable onRecovered,
            Consumer<Throwable> onFailure) {
        this.replica = replica;
        this.fetcher = fetcher;
        this.onRecovered = onRecovered;
        this.onFailure = onFailure;
        this.thread =
                Thread.ofPlatform()
                        .daemon()
                        .name("raft-snapshot-recovery-" + replica.region().value())
                        .unstarted(this::run);
    }

    public void start() {
        thread.start();
    }

    /** Aborts the recovery if it is still running, and waits for its thread to exit. */
    @Override
    public void close() {
        closing.countDown();
        SnapshotReceiver receiver = currentReceiver;
        if (receiver != null) {
            receiver.abort();
        }
        if (thread != Thread.currentThread()) {
            Uninterruptibles.joinUninterruptibly(thread); // the thread uses the storage engine
        }
    }

    private void run() {
        LOG.info(
                "region {}: fetching a snapshot, because the replica is damaged, its install was interrupted, or it missed a split",
                replica.region());
        try {
            while (!tryRestoreFromAnyPeer()) {
                if (closing.await(RETRY_MILLIS, TimeUnit.MILLISECONDS)) {
                    return;
                }
            }
            onRecovered.run();
        } catch (InterruptedException e) {
            LOG.warn(
                    "snapshot recovery was interrupted; the replica stays offline"
                            + " until this store restarts");
        } catch (RuntimeException | Error e) {
            onFailure.accept(e);
        }
    }

    private boolean tryRestoreFromAnyPeer() throws InterruptedException {
        Set<RaftPeer> members = members();
        if (members.isEmpty()) {
            LOG.warn(
                    "region {}: no other member is known to fetch a snapshot from",
                    replica.region());
        }
        for (RaftPeer member : members) {
            if (closing.getCount() == 0) {
                return false;
            }
            SnapshotReceiver receiver = fetcher.startAny(member, minIndex());
            currentReceiver = receiver;
            if (closing.getCount() == 0) {
                receiver.abort(); // close() may have missed this receiver
            }
            receiver.join();
            ReceivedSnapshot fetched = receiver.getReader();
            // An older range may include keys that now belong to another replica on this store.
            if (fetched != null && !hasOlderRange(fetched)) {
                fetched.install(replica);
                return true;
            }
            LOG.info(
                    "region {}: failed to fetch a snapshot from peer {}: {}",
                    replica.region(),
                    member,
                    fetched == null ? receiver.getErrorMsg() : "its key range is outdated");
        }
        return false;
    }

    private boolean hasOlderRange(ReceivedSnapshot fetched) {
        return replica.engine()
                .applyState(replica.region())
                .bounds()
                .isNewerThan(fetched.applyState().bounds());
    }

    /** Returns the lowest snapshot index that leaves no gap before the existing log. */
    private long minIndex() {
        RaftLog log = replica.log();
        byte[] encodedMeta = log.snapshot();
        long snapshotIndex =
                encodedMeta == null
                        ? 0
                        : MetadataSnapshot.parse(encodedMeta).getLastIncludedIndex();
        return Math.max(snapshotIndex, log.firstIndex() - 1);
    }

    private Set<RaftPeer> members() {
        Set<RaftPeer> peers = new LinkedHashSet<>(replica.machine().lastKnownPeers());
        byte[] encodedMeta = replica.log().snapshot();
        if (encodedMeta != null) {
            SnapshotMeta meta = MetadataSnapshot.parse(encodedMeta);
            meta.getPeersList().forEach(name -> peers.add(PeerIdCodec.parse(name)));
        }
        peers.remove(replica.self());
        return peers;
    }
}
