package io.flaredb.pd.driver;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.fuzz.harness.FuzzFields;
import io.flaredb.fuzz.harness.FuzzHarness;
import io.flaredb.fuzz.harness.FuzzTarget;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MemberList;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ProcessRole;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Fuzzes the placement driver's stored metadata. The fields of an input alternate between keys and
 * values. The metadata is rejected, or it loads and serves lookups.
 */
public final class PdMetadataTarget implements FuzzTarget {
    private static final int INPUTS_PER_ENGINE = 1_000;

    private final Path directory;
    private @Nullable StorageEngine engine;
    private int inputs;

    public PdMetadataTarget(Path directory) {
        this.directory = directory.resolve("pd");
    }

    @Override
    public List<byte[]> seeds() {
        Peer peer = Peer.newBuilder().setId(1).setStoreId(1).build();
        Region region =
                Region.newBuilder()
                        .setId(1)
                        .setStartKey(ByteString.copyFromUtf8("a"))
                        .setEndKey(ByteString.copyFromUtf8("m"))
                        .setEpoch(RegionEpoch.newBuilder().setConfVersion(1).setVersion(1))
                        .addPeers(peer)
                        .build();
        return Stream.of(
                        MetadataCodec.nextPeerId(2),
                        MetadataCodec.nextStoreId(3),
                        MetadataCodec.tsoHighWaterMark(4),
                        MetadataCodec.removedStore(2),
                        MetadataCodec.members(MemberList.EMPTY.with(1, "127.0.0.1:1")),
                        MetadataCodec.store(new StoreRecord(1, new UUID(1, 2), "127.0.0.1:1", 5)),
                        MetadataCodec.region(
                                RegionRoute.newBuilder()
                                        .setRegion(region)
                                        .setLeader(peer)
                                        .setTerm(1)
                                        .build()))
                .map(entry ->
                        FuzzFields.join(entry.key().unsafeArray(), entry.value().unsafeArray()))
                .toList();
    }

    /** Replaces the engine regularly, because deleted keys slow down the scan. */
    @Override
    public void prepare() throws IOException {
        if (engine == null || ++inputs % INPUTS_PER_ENGINE == 0) {
            close();
            FuzzHarness.deleteTree(directory);
            engine = StorageEngine.open(directory, STORAGE, ProcessRole.PLACEMENT_DRIVER);
        }
    }

    @Override
    public void run(byte[] input) {
        StorageEngine storage = Objects.requireNonNull(engine);
        List<byte[]> fields = FuzzFields.split(input, 2);
        try (StorageBatch batch = storage.newBatch(RegionId.STORE)) {
            batch.deleteRange(KeyRange.ALL);
            batch.commit();
        }
        try (StorageBatch batch = storage.newBatch(RegionId.STORE)) {
            for (int i = 0; i + 1 < fields.size(); i += 2) {
                if (SizeLimits.keyProblem(fields.get(i).length) == null) {
                    batch.put(Bytes.wrap(fields.get(i)), Bytes.wrap(fields.get(i + 1)));
                }
            }
            batch.commit();
        }
        ClusterState state;
        try {
            state = MetadataCodec.load(storage).build();
        } catch (IllegalStateException e) {
            assertThat(e).hasMessageContaining("not placement driver metadata");
            return;
        }
        state.regionsIn(KeyRange.ALL)
                .forEach(route -> assertThat(state.findRoute(route.getRegion())).isEqualTo(route));
        state.stores().values().forEach(MetadataCodec::store);
    }

    @Override
    public void close() {
        if (engine != null) {
            engine.close();
        }
    }
}
