package io.flaredb.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.FlareDb;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.VersionedValue;
import io.flaredb.proto.meta.Region;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.storage.engine.StorageEngine;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Opens the data directory of servers as an embedded store, and the reverse. */
class SharedDirectoryTest {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final Bytes VALUE = Bytes.utf8("v");

    @TempDir Path dir;

    private static FlareDb open(Path dataDir) {
        return FlareDb.openEmbedded(dataDir, LocalCluster.CLIENT_OPTIONS);
    }

    @Test
    void usesSameDirectoryLayoutAsServers() {
        try (FlareDb db = open(dir)) {
            db.raw().put(KEY, VALUE);
            db.cas().put(KEY, 0, VALUE);
        }
        long timestamp;
        try (LocalCluster cluster = LocalCluster.start(dir);
                FlareDb db =
                        FlareDb.connect(cluster.placementAddress(), LocalCluster.CLIENT_OPTIONS)) {
            assertThat(db.raw().get(KEY)).contains(VALUE);
            db.cas().put(KEY, 1, Bytes.utf8("w"));
            timestamp = db.tso().next();
        }
        try (FlareDb db = open(dir)) {
            assertThat(db.cas().get(KEY)).contains(new VersionedValue(2, Bytes.utf8("w")));
            assertThat(db.tso().next()).isGreaterThan(timestamp);
        }
    }

    @Test
    void opensDirectoryWithSeveralRegions() {
        InitialRegions split = new InitialRegions(1, List.of(Bytes.utf8("h"), Bytes.utf8("p")));
        LocalCluster.start(dir, LocalCluster.DEFAULTS.withInitialRegions(split)).close();
        Map<Bytes, Bytes> entries = new LinkedHashMap<>();
        for (String letter : List.of("z", "a", "i", "b", "q")) {
            entries.put(Bytes.utf8(letter), VALUE);
        }
        try (FlareDb db = open(dir)) {
            db.raw().batchPut(entries);

            assertThat(db.raw().batchGet(entries.keySet())).isEqualTo(entries);
            assertThat(
                            db.cas()
                                    .batch(
                                            List.of(
                                                    CasOperation.swap(Bytes.utf8("a"), 0, VALUE),
                                                    CasOperation.swap(Bytes.utf8("b"), 0, VALUE))))
                    .isInstanceOf(CasBatchResult.Swapped.class);
        }
    }

    @Test
    void rejectsStoreThatDoesNotCoverAllKeys() {
        InitialRegions split = new InitialRegions(1, List.of(Bytes.utf8("h"), Bytes.utf8("p")));
        LocalCluster.start(dir, LocalCluster.DEFAULTS.withInitialRegions(split)).close();
        for (String startKey : List.of("p", "h", "")) {
            removeRegionStartingAt(Bytes.utf8(startKey));

            assertThatThrownBy(() -> open(dir))
                    .isInstanceOf(RequestRejectedException.class)
                    .hasMessage(
                            ("data directory %s has no region for the keys starting at \"%s\";"
                                            + " embedded mode supports only one store")
                                    .formatted(dir.resolve("store"), startKey));
        }
    }

    /** Removes a region as if it had moved to another store. */
    private void removeRegionStartingAt(Bytes start) {
        try (StorageEngine store =
                StorageEngine.open(dir.resolve("store"), LocalCluster.DEFAULTS.storage())) {
            store.regions()
                    .forEach((id, stored) -> {
                        Region region = RegionDescriptors.parse(id, stored);
                        if (start.equals(Bytes.wrap(region.getStartKey().toByteArray()))) {
                            store.removeRegion(id);
                        }
                    });
        }
    }
}
