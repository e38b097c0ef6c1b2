package io.flaredb.embedded;

import static io.flaredb.client.internal.spi.KvMessageMapper.toBytes;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.EmbeddedOptions;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.EmbeddedProvider;
import io.flaredb.net.flow.Timer;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.proto.meta.Region;
import io.flaredb.server.StoreNode;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.cluster.BackendClusterClient;
import io.flaredb.server.placement.PdException;
import io.flaredb.server.watch.WatchLimits;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.datadir.PrivateFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;

/**
 * Opens an embedded placement driver and store in {@code DIR/pd} and {@code DIR/store}. This is the
 * layout of {@code flaredb dev}, so either can open the other's data directory.
 */
public final class EmbeddedFlareDb implements EmbeddedProvider {
    /** An embedded store has no network address. */
    private static final String NO_ADDRESS = "";

    /** Allows time to replay the Raft log since the last flush. */
    private static final Duration START_TIMEOUT = Duration.ofMinutes(5);

    private static final Duration FAILURE_CHECK_INTERVAL = Duration.ofMillis(100);

    /**
     * Allows data loss at startup, because there is no other replica from which to recover lost
     * writes.
     */
    private final StoreOptions storeOptions =
            StoreOptions.defaults()
                    .withStorage(StorageOptions.ofThisMachine(Long.MAX_VALUE))
                    .withAllowDataLoss(true);

    /** Called by {@link java.util.ServiceLoader}. */
    public EmbeddedFlareDb() {}

    @Override
    public Backend open(Path dataDir, EmbeddedOptions options, Timer timer) {
        // otherwise locking the directory fails with a confusing message
        checkNotInterrupted(dataDir);
        try {
            prepareDirectory(dataDir);
            FatalErrorLatch fatal = new FatalErrorLatch();
            PdNode pd =
                    PdNode.openInProcess(
                            dataDir.resolve("pd"),
                            PdOptions.defaults().withRegionMaxSizeBytes(0),
                            fatal);
            try {
                requireOnlyMember(dataDir, pd);
                return openStore(dataDir.resolve("store"), options, pd, fatal, timer);
            } catch (RuntimeException | Error e) {
                pd.close();
                throw e;
            }
        } catch (io.flaredb.storage.DataCorruptionException e) {
            throw new CorruptionException(String.valueOf(e.getMessage()), e);
        } catch (StorageException | PdException | PlacementDriverException e) {
            checkNotInterrupted(dataDir); // an interrupt can surface as an I/O error
            throw new RequestRejectedException(String.valueOf(e.getMessage()), e);
        }
    }

    private static void requireOnlyMember(Path dataDir, PdNode pd) {
        if (!pd.confirmLeadership().isCompletedExceptionally()) {
            return;
        }
        throw new RequestRejectedException(
                "data directory "
                        + dataDir
                        + " belongs to a placement driver with several members; embedded mode"
                        + " supports only one");
    }

    private Backend openStore(
            Path dataDir, EmbeddedOptions options, PdNode pd, FatalErrorLatch fatal, Timer timer) {
        PlacementDriver driver = pd.leader();
        if (!DataDirectory.isDataDirectory(dataDir) && !driver.registry().stores().isEmpty()) {
            // A new store would be empty, and would stay registered with the placement driver
            // permanently.
            throw new RequestRejectedException(
                    "data directory "
                            + dataDir
                            + " is missing, but the placement driver already"
                            + " has a registered store; restore the store's"
                            + " directory to this location");
        }
        WatchLimits limits =
                WatchLimits.DEFAULT
                        .withHistoryBytes(options.watchHistoryBytes())
                        .withHistoryAge(options.watchHistoryAge());
        StoreNode node = StoreNode.open(dataDir, storeOptions.withWatchLimits(limits), fatal);
        try {
            // check before registering with the placement driver
            if (node.identity().storeId() != 0) {
                requireAllKeysLocal(dataDir, node.storedRegions());
            }
            Backend backend = new EmbeddedBackend(pd, node, fatal, timer);
            var cluster = new BackendClusterClient(backend, node.localRegions(), timer);
            int missing = node.join(new InProcessPdClient(driver), cluster, NO_ADDRESS);
            if (missing > 0) {
                throw new RequestRejectedException(
                        "data directory "
                                + dataDir
                                + " belongs to a cluster that is waiting for "
                                + missing
                                + " more stores; embedded mode supports only one store");
            }
            requireAllKeysLocal(dataDir, node.storedRegions());
            node.start();
            awaitStart(dataDir, node, fatal);
            return backend;
        } catch (RuntimeException | Error e) {
            node.close();
            throw e;
        }
    }

    /**
     * Waits until every region has a leader.
     *
     * @throws CorruptionException if the store detects corruption while it replays its log
     */
    private static void awaitStart(Path dataDir, StoreNode node, FatalErrorLatch fatal) {
        long startNanos = System.nanoTime();
        while (!node.awaitLeaders(FAILURE_CHECK_INTERVAL)) {
            checkNotInterrupted(dataDir);
            fatal.check();
            if (System.nanoTime() - startNanos >= START_TIMEOUT.toNanos()) {
                throw new UnavailableException(
                        "the embedded store in %s has not started after %d minutes"
                                .formatted(dataDir, START_TIMEOUT.toMinutes()));
            }
        }
    }

    private static void checkNotInterrupted(Path dataDir) {
        if (Thread.currentThread().isInterrupted()) {
            throw new UnavailableException("interrupted while opening " + dataDir);
        }
    }

    /**
     * Checks that this store has the only replica of every key, because it cannot reach other
     * stores.
     */
    static void requireAllKeysLocal(Path dataDir, Collection<Region> stored) {
        Bytes covered = Bytes.EMPTY; // all smaller keys are in local regions
        for (Region region : regionsByKey(stored)) {
            int replicas = region.getPeersCount();
            if (replicas != 1) {
                throw new RequestRejectedException(
                        ("data directory %s has one of %d replicas of region %s; embedded"
                                        + " mode supports only one store")
                                .formatted(
                                        dataDir, replicas, Long.toUnsignedString(region.getId())));
            }
            if (toBytes(region.getStartKey()).compareTo(covered) > 0) {
                throw missingRegion(dataDir, covered);
            }
            if (region.getEndKey().isEmpty()) {
                return;
            }
            // An interrupted split or merge leaves one region inside another.
            covered = Collections.max(List.of(covered, toBytes(region.getEndKey())));
        }
        throw missingRegion(dataDir, covered);
    }

    private static List<Region> regionsByKey(Collection<Region> stored) {
        return stored.stream()
                .sorted(Comparator.comparing(region -> toBytes(region.getStartKey())))
                .toList();
    }

    private static RequestRejectedException missingRegion(Path dataDir, Bytes key) {
        return new RequestRejectedException(
                "data directory "
                        + dataDir
                        + " has no region for the keys starting at "
                        + key
                        + "; embedded mode supports only one store");
    }

    /**
     * Creates the data directory. A directory with unrelated files is rejected as a likely mistake.
     */
    private static void prepareDirectory(Path dataDir) {
        try {
            PrivateFiles.createDirectories(dataDir);
            if (Files.exists(dataDir.resolve("pd")) || Files.exists(dataDir.resolve("store"))) {
                return;
            }
            if (DataDirectory.isDataDirectory(dataDir)) {
                throw new RequestRejectedException(
                        "data directory "
                                + dataDir
                                + " belongs to a standalone pd or server; use an"
                                + " empty directory, or one created by an embedded"
                                + " store or flaredb dev");
            }
            DataDirectory.checkUsable(dataDir);
        } catch (IOException e) {
            throw new RequestRejectedException(
                    "data directory " + dataDir + " cannot be used: " + e, e);
        }
    }
}
