package io.flaredb.server.recovery;

import com.google.common.util.concurrent.Uninterruptibles;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.DataDirectoryUnusableException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.LongFunction;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stops a store that an unsafe recovery has declared lost although it was only partitioned.
 * Thread-safe.
 *
 * <p>The placement driver (PD) rejects the heartbeats of such a store, which is normally enough.
 * But the store may be unable to reach PD, or may use a former PD that was partitioned with it. It
 * therefore also queries the stores whose replicas have stopped responding. It records a ban in its
 * data directory, because a former PD would let it start again.
 */
public final class BanDetector {
    private static final Logger log = LoggerFactory.getLogger(BanDetector.class);
    private static final Duration START_CHECK_TIMEOUT = Duration.ofSeconds(1);
    private static final String MARKER_FILE = "BANNED";

    private final Path dataDir;
    private final long storeId;
    private final PeerRegistry regions;
    private final LongFunction<CompletableFuture<List<Long>>> lostStoresKnownTo;
    private final Consumer<Throwable> onFatal;
    private final AtomicBoolean checking = new AtomicBoolean();
    private volatile List<Long> lostStores = List.of();

    /**
     * Creates the detector.
     *
     * @param lostStoresKnownTo queries the store with the given ID
     */
    public BanDetector(
            Path dataDir,
            long storeId,
            PeerRegistry regions,
            LongFunction<CompletableFuture<List<Long>>> lostStoresKnownTo,
            Consumer<Throwable> onFatal) {
        this.dataDir = dataDir;
        this.storeId = storeId;
        this.regions = regions;
        this.lostStoresKnownTo = lostStoresKnownTo;
        this.onFatal = onFatal;
    }

    /**
     * Checks that a data directory does not belong to a banned store.
     *
     * @throws DataDirectoryUnusableException if it does
     */
    public static void checkNotBanned(Path dataDir) {
        if (Files.exists(dataDir.resolve(MARKER_FILE))) {
            throw banned(dataDir);
        }
    }

    private static DataDirectoryUnusableException banned(Path dataDir) {
        return new DataDirectoryUnusableException(
                "data directory "
                        + dataDir
                        + " belongs to a store that 'flaredb recover' declared lost; it cannot be used again, so start with a new data directory",
                null);
    }

    /**
     * Queries the other stores of this store's regions before it starts its replicas. Otherwise
     * banned stores that restart together could accept writes until the first {@link #check}.
     * Blocks for at most a second, so that an unresponsive store does not delay the start.
     *
     * @throws DataDirectoryUnusableException if this store is banned
     */
    public void checkBeforeStart(List<Region> stored) {
        AtomicBoolean banned = new AtomicBoolean();
        List<Long> others =
                otherStores(stored.stream().flatMap(region -> region.getPeersList().stream()));
        try {
            Uninterruptibles.getUninterruptibly(
                    query(others, () -> banned.set(true)), START_CHECK_TIMEOUT);
        } catch (ExecutionException | TimeoutException e) {
            log.debug("not all stores reported the lost stores", e);
        }
        if (banned.get()) {
            throw recordBan();
        }
    }

    private List<Long> otherStores(Stream<Peer> peers) {
        return peers.map(Peer::getStoreId).filter(id -> id != storeId).distinct().toList();
    }

    /** Returns the banned stores, as last reported by PD. */
    public List<Long> lostStores() {
        return lostStores;
    }

    /** Records the banned stores that PD has reported. */
    public void setLostStores(List<Long> storeIds) {
        lostStores = List.copyOf(storeIds);
    }

    /**
     * Queries the unresponsive stores in the background, unless that is in progress. Never blocks.
     */
    public void check() {
        List<Long> unresponsive =
                otherStores(regions.all().stream().flatMap(BanDetector::unresponsivePeers));
        if (unresponsive.isEmpty() || !checking.compareAndSet(false, true)) {
            return;
        }
        CompletableFuture<Boolean> banned = new CompletableFuture<>();
        banned.thenRun(() -> onFatal.accept(recordBan()));
        Futures.always(query(unresponsive, () -> banned.complete(true)), () -> checking.set(false));
    }

    private static Stream<Peer> unresponsivePeers(RegionPeer replica) {
        Stream<Peer> peers = replica.descriptor().getPeersList().stream();
        if (replica.state().leader() == null) {
            return peers;
        }
        List<Long> ids = replica.unresponsivePeerIds();
        return peers.filter(peer -> ids.contains(peer.getId()));
    }

    private CompletableFuture<?> query(List<Long> stores, Runnable onBan) {
        Consumer<List<Long>> check =
                lost -> {
                    if (lost.contains(storeId)) {
                        onBan.run();
                    }
                };
        return Futures.forEach(stores, id -> lostStoresKnownTo.apply(id).thenAccept(check));
    }

    private DataDirectoryUnusableException recordBan() {
        try {
            Files.write(dataDir.resolve(MARKER_FILE), new byte[0]);
        } catch (IOException e) {
            log.warn("cannot record the ban in {}: {}", dataDir, e.toString());
        }
        return banned(dataDir);
    }
}
