package io.flaredb.embedded;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.concurrent.Timer;
import io.flaredb.client.spi.Backend;
import io.flaredb.client.spi.EmbeddedProvider;
import io.flaredb.pd.PlacementDriver;
import io.flaredb.proto.meta.Region;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.server.StoreNode;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.placement.PdException;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.datadir.DataDirectory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;

/**
 * Opens a placement driver and a store in {@code DIR/pd} and {@code DIR/store}, the layout of
 * {@code flaredb dev}: what was written here can be served there, and the other way round.
 */
public final class EmbeddedFlareDb implements EmbeddedProvider {
    /** A store without a network has no address. */
    private static final String NO_ADDRESS = "";

    /** The log since the last flush is applied at the start. */
    private static final Duration START_LIMIT = Duration.ofMinutes(5);

    private static final Duration FAILURE_CHECK = Duration.ofMillis(100);

    private final ServerEnvironment driverOptions = ServerEnvironment.DEFAULT;

    /** What its disk may have lost no other store has. */
    private final StoreOptions storeOptions =
            StoreOptions.defaults()
                    .withStorage(StorageOptions.ofThisMachine())
                    .withAllowDataLoss(true);

    /** For {@link java.util.ServiceLoader}. */
    public EmbeddedFlareDb() {}

    @Override
    public Backend open(Path dataDir, Timer timer) {
        refuseIfInterrupted(dataDir); // else the first lock file says so, in its own words
        try {
            makeFolder(dataDir);
            FatalErrorLatch fatal = new FatalErrorLatch();
            PlacementDriver driver =
                    PlacementDriver.open(dataDir.resolve("pd"), driverOptions, fatal);
            try {
                return openStore(dataDir.resolve("store"), driver, fatal, timer);
            } catch (RuntimeException | Error e) {
                driver.close();
                throw e;
            }
        } catch (io.flaredb.storage.DataCorruptionException e) {
            throw new CorruptionException(String.valueOf(e.getMessage()), e);
        } catch (StorageException | PdException e) {
            refuseIfInterrupted(dataDir); // by then a file that was being opened says so
            throw new RequestRejectedException(String.valueOf(e.getMessage()), e);
        }
    }

    private Backend openStore(
            Path dataDir, PlacementDriver driver, FatalErrorLatch fatal, Timer timer) {
        if (!DataDirectory.isDataDirectory(dataDir) && !driver.stores().isEmpty()) {
            // A new one would hold nothing, and the cluster would know it for good.
            throw new RequestRejectedException(
                    "data folder "
                            + dataDir
                            + " is not there, but its placement driver knows a store: its records"
                            + " are elsewhere, and an embedded store has no others");
        }
        StoreNode node = StoreNode.open(dataDir, storeOptions, fatal);
        try {
            if (node.identity().storeId() != 0) { // before the cluster hears of it
                requireAllHere(dataDir, node);
            }
            int missing = node.join(new InProcessPlacement(driver), NO_ADDRESS);
            if (missing > 0) {
                throw new RequestRejectedException(
                        "data folder "
                                + dataDir
                                + " belongs to a cluster that waits for "
                                + missing
                                + " more stores: an embedded store has no others");
            }
            requireAllHere(dataDir, node);
            node.start();
            awaitStart(dataDir, node, fatal);
            return new EmbeddedBackend(driver, node, fatal, timer);
        } catch (RuntimeException | Error e) {
            node.close();
            throw e;
        }
    }

    /**
     * @throws CorruptionException if the store meets damage while it applies its log
     */
    private static void awaitStart(Path dataDir, StoreNode node, FatalErrorLatch fatal) {
        long startNanos = System.nanoTime();
        while (!node.awaitLeaders(FAILURE_CHECK)) {
            refuseIfInterrupted(dataDir);
            fatal.check();
            if (System.nanoTime() - startNanos >= START_LIMIT.toNanos()) {
                throw new UnavailableException(
                        "the embedded store in %s has not started after %d minutes"
                                .formatted(dataDir, START_LIMIT.toMinutes()));
            }
        }
    }

    private static void refuseIfInterrupted(Path dataDir) {
        if (Thread.currentThread().isInterrupted()) {
            throw new UnavailableException("interrupted while opening " + dataDir);
        }
    }

    /**
     * Checks that this store has the only replica of every key, because it cannot reach other
     * stores.
     */
    private static void requireAllHere(Path dataDir, StoreNode node) {
        Bytes covered = Bytes.EMPTY; // all keys below it are here
        for (Region region : regionsByKey(node)) {
            int replicas = region.getPeersCount();
            if (replicas != 1) {
                throw new RequestRejectedException(
                        "data folder %s holds one of %d replicas of region %s: an embedded store has no others"
                                .formatted(
                                        dataDir, replicas, Long.toUnsignedString(region.getId())));
            }
            if (!bytes(region.getStartKey()).equals(covered)) {
                throw notHere(dataDir, covered);
            }
            if (region.getEndKey().isEmpty()) {
                return;
            }
            covered = bytes(region.getEndKey());
        }
        throw notHere(dataDir, covered);
    }

    private static List<Region> regionsByKey(StoreNode node) {
        return node.storedRegions().stream()
                .sorted(Comparator.comparing(region -> bytes(region.getStartKey())))
                .toList();
    }

    private static Bytes bytes(ByteString key) {
        return Bytes.wrap(key.toByteArray());
    }

    private static RequestRejectedException notHere(Path dataDir, Bytes key) {
        return new RequestRejectedException(
                "data folder "
                        + dataDir
                        + " lacks keys of its cluster, from "
                        + key
                        + " on: an embedded store has no others to ask");
    }

    /** A folder full of something else is more likely a slip than a wish. */
    private static void makeFolder(Path dataDir) {
        try {
            Files.createDirectories(dataDir);
            if (Files.exists(dataDir.resolve("pd")) || Files.exists(dataDir.resolve("store"))) {
                return;
            }
            if (DataDirectory.isDataDirectory(dataDir)) {
                throw new RequestRejectedException(
                        "data folder "
                                + dataDir
                                + " is that of a single pd or server: allowed are an empty folder,"
                                + " or one of an embedded store or flaredb dev");
            }
            DataDirectory.rejectForeignFiles(dataDir);
        } catch (IOException e) {
            throw new RequestRejectedException(
                    "data folder " + dataDir + " cannot be used: " + e, e);
        }
    }
}
