package io.flaredb.it.durability;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasOperation;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.it.fault.SmallDisk;
import io.flaredb.it.process.FirstRegion;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.SingleNodeCluster;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.FlareKvGrpc.FlareKvBlockingStub;
import io.flaredb.proto.kv.RawPutRequest;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests servers and embedded stores on a disk that runs out of space. */
@Tag("ci")
class FullDiskIT {
    private static final int DISK_MEBIBYTES = 256;
    private static final int BYTES_LEFT = 1 << 20;
    private static final int RESERVE_BYTES = 48 << 20; // below the 64 MiB that the store reserves
    // Large values, because RocksDB preallocates tens of MiB of log before the disk fills up.
    private static final int VALUE_BYTES = 256 * 1024;
    private static final int MAX_WRITES = 1_000;

    @TempDir Path directory;

    /** Starts a cluster whose store uses the given disk. The PD uses a different disk. */
    private SingleNodeCluster clusterOn(Path disk) {
        return new SingleNodeCluster(directory.resolve("pd"), disk.resolve("server"), Map.of())
                .start();
    }

    @Test
    void rejectsWritesButServesReadsUntilSpaceIsFreed() throws IOException {
        Path data = directory.resolve("disk");
        try (SmallDisk disk = SmallDisk.mount(data, DISK_MEBIBYTES);
                SingleNodeCluster cluster = clusterOn(data);
                FlareDb db = FlareDb.connect(cluster.pdAddress())) {
            disk.fill(BYTES_LEFT);
            Map<Bytes, Bytes> acknowledged = new LinkedHashMap<>();

            RequestRejectedException rejected = writeUntilRejected(db, acknowledged);

            assertThat(rejected).hasMessageContaining("disk full");
            assertAllReadable(db, acknowledged);
            ProcessResult cli = cluster.cli().run("raw", "put", "rejected", "v");
            assertThat(cli.exitCode()).as(cli.toString()).isEqualTo(1);
            assertThat(cli.errorLine()).contains("disk full");

            disk.free();

            awaitWrites(db);
            assertAllReadable(db, acknowledged);
            cluster.killServer();
            cluster.start();
            assertAllReadable(db, acknowledged);
            assertThat(db.raw().get(Bytes.utf8("after"))).contains(Bytes.utf8("v"));
            assertThat(db.raw().get(Bytes.utf8("rejected"))).isEmpty();
        }
    }

    @Test
    @Tag("full")
    void watchHistorySurvivesAKillAndGivesItsSpaceBackWhenTheDiskFills() throws IOException {
        Path data = directory.resolve("disk");
        Bytes key = Bytes.utf8("k");
        try (SmallDisk disk = SmallDisk.mount(data, DISK_MEBIBYTES);
                SingleNodeCluster cluster = clusterOn(data);
                FlareDb db = FlareDb.connect(cluster.pdAddress())) {
            awaitWrites(db);
            WatchOptions stored;
            try (Watch watch = db.watches().watch(KeyRange.ALL, _ -> {})) {
                stored = WatchOptions.DEFAULT.from(watch.cursor());
            }
            byte[] value = new byte[VALUE_BYTES];
            new Random(1).nextBytes(value);
            for (int i = 0; i < 80; i++) {
                db.cas().put(key, Bytes.wrap(value));
            }
            cluster.killServer();
            cluster.start();
            awaitWrites(db);
            List<WatchEvent> events = new CopyOnWriteArrayList<>();
            db.watches().watch(KeyRange.ALL, stored, events::add);
            await().atMost(FlareProcess.DEADLINE).until(() -> events.size() == 80);
            // Afterwards, only the history can free enough space.
            assertThat(cluster.cli().run("store", "compact", "1").exitCode()).isZero();

            disk.fill(RESERVE_BYTES);

            await("the space of the history")
                    .atMost(FlareProcess.DEADLINE)
                    .until(() -> data.toFile().getUsableSpace() > RESERVE_BYTES + (18 << 20));
            awaitWrites(db);
            db.cas().put(key, key);
            await().atMost(FlareProcess.DEADLINE).until(() -> events.size() == 81);
            assertThat(events).hasOnlyElementsOfType(WatchEvent.Put.class);
        }
    }

    @Test
    @Tag("full")
    void leaseGetsAGracePeriodAfterTheDiskWasTooFullForRenewals() throws IOException {
        Path data = directory.resolve("disk");
        try (SmallDisk disk = SmallDisk.mount(data, DISK_MEBIBYTES);
                SingleNodeCluster cluster = clusterOn(data);
                FlareDb db = FlareDb.connect(cluster.pdAddress())) {
            awaitWrites(db);
            LeaseId lease = db.leases().grantUnmanaged(Duration.ofSeconds(20));
            Callable<Boolean> isDue =
                    () -> db.leases().inspect(lease).orElseThrow().remaining().toMillis() <= 1;
            await().atMost(FlareProcess.DEADLINE)
                    .until(() -> {
                        disk.fill(BYTES_LEFT); // also takes the space that the store releases
                        return isDue.call();
                    });

            disk.free();

            await().atMost(FlareProcess.DEADLINE).until(() -> !isDue.call());
        }
    }

    @Test
    void resolvesWriteOutcomeWhileDiskIsFull() throws IOException {
        Path data = directory.resolve("disk");
        try (SmallDisk disk = SmallDisk.mount(data, DISK_MEBIBYTES);
                SingleNodeCluster cluster = clusterOn(data);
                FlareDb db = FlareDb.connect(cluster.pdAddress())) {
            db.raw().put(Bytes.utf8("key"), Bytes.utf8("v")); // waits for a leader
            ManagedChannel channel =
                    Grpc.newChannelBuilder(
                                    cluster.serverAddress(), InsecureChannelCredentials.create())
                            .build();
            try {
                FlareKvBlockingStub kv = FlareKvGrpc.newBlockingStub(channel);
                RegionContext context = FirstRegion.context(db);
                RequestId id = RequestId.newBuilder().setClientId(7).setSequence(1).build();
                RawPutRequest put =
                        RawPutRequest.newBuilder()
                                .setContext(context)
                                .setRequestId(id)
                                .setKey(ByteString.copyFromUtf8("k"))
                                .build();
                assertThat(kv.rawPut(put).hasRegionError()).isFalse();

                disk.fill(RESERVE_BYTES);
                await("the store to detect the full disk")
                        .atMost(FlareProcess.DEADLINE)
                        .until(() -> kv.rawPut(put).getRegionError().hasStoreNotWritable());

                assertThat(
                                kv.resolveWrite(
                                                ResolveWriteRequest.newBuilder()
                                                        .setContext(context)
                                                        .setRequestId(id)
                                                        .build())
                                        .hasWritten())
                        .isTrue();
            } finally {
                channel.shutdownNow();
            }
        }
    }

    @Test
    void embeddedStoreKeepsDataAndResumesWritesWhenSpaceIsFreed() throws IOException {
        Path data = directory.resolve("disk");
        try (SmallDisk disk = SmallDisk.mount(data, DISK_MEBIBYTES);
                FlareDb db = FlareDb.openEmbedded(data.resolve("embedded"))) {
            disk.fill(96 << 20); // the store reserves part of this space
            Map<Bytes, Bytes> acknowledged = new LinkedHashMap<>();

            RequestRejectedException rejected = writeUntilRejected(db, acknowledged);

            assertThat(rejected)
                    .hasMessageStartingWith("the embedded store rejects writes: ")
                    .hasMessageContaining("disk");
            assertThat(acknowledged).isNotEmpty();
            assertAllReadable(db, acknowledged);

            disk.free();

            awaitWrites(db);
            assertAllReadable(db, acknowledged);
        }
    }

    @Test
    @Tag("full")
    void restartsAndDeletesAfterAnotherFileHasTakenAllSpace() throws IOException {
        Path data = directory.resolve("disk");
        try (SmallDisk disk = SmallDisk.mount(data, DISK_MEBIBYTES);
                SingleNodeCluster cluster = clusterOn(data);
                FlareDb db = FlareDb.connect(cluster.pdAddress())) {
            writeKeysToDelete(db);
            cluster.killServer();
            disk.fill(0);

            cluster.start();

            assertAcceptsOnlyDeletes(db);
            disk.free();
            awaitWrites(db);
        }
    }

    @Test
    void embeddedStoreDeletesAfterAnotherFileHasTakenAllSpace() throws IOException {
        Path data = directory.resolve("disk");
        try (SmallDisk disk = SmallDisk.mount(data, DISK_MEBIBYTES);
                FlareDb db = FlareDb.openEmbedded(data.resolve("embedded"))) {
            writeKeysToDelete(db);

            disk.takeFreeSpace();

            assertAcceptsOnlyDeletes(db);
        }
    }

    @Test
    void reportsFullDiskAtStartup() throws IOException {
        Path data = directory.resolve("disk");
        try (SmallDisk disk = SmallDisk.mount(data, 1)) {
            disk.fill(0);
            ProcessResult pd =
                    FlareProcess.flaredb(
                                    "pd",
                                    "--data-dir",
                                    data.resolve("pd").toString(),
                                    "--addr",
                                    "127.0.0.1:0")
                            .awaitExit();

            assertThat(pd.exitCode()).as(pd.toString()).isEqualTo(1);
            assertThat(pd.errorLine()).contains(data.toString());
        }
    }

    private static void writeKeysToDelete(FlareDb db) {
        awaitWrites(db);
        for (String key : List.of("a", "b", "c", "d")) {
            db.raw().put(Bytes.utf8(key), Bytes.utf8("v"));
            db.cas().put(Bytes.utf8(key), 0, Bytes.utf8("v"));
        }
    }

    private static void assertAcceptsOnlyDeletes(FlareDb db) {
        Bytes a = Bytes.utf8("a");
        Bytes b = Bytes.utf8("b");
        Bytes c = Bytes.utf8("c");
        await("the store to detect the full disk")
                .atMost(FlareProcess.DEADLINE)
                .until(() ->
                        put(db, Bytes.utf8("after"), a).orElse(null)
                                instanceof RequestRejectedException);
        assertThatThrownBy(() ->
                        db.cas()
                                .batch(
                                        List.of(
                                                CasOperation.delete(a, 1),
                                                CasOperation.swap(b, 1, b))))
                .isInstanceOf(RequestRejectedException.class);

        // These requests can share a stream message.
        CompletableFuture<?> put = db.raw().async().put(b, b);
        CompletableFuture<?> delete = db.raw().async().delete(a);
        assertThatThrownBy(put::join).hasCauseInstanceOf(RequestRejectedException.class);
        delete.join();
        assertThat(db.raw().get(a)).isEmpty();
        db.cas().delete(a, 1);
        db.cas().batch(List.of(CasOperation.delete(b, 1), CasOperation.check(c, 1)));
        assertThat(db.cas().count(KeyRange.ALL)).isEqualTo(2);

        db.raw().deleteRange(KeyRange.ALL);
        db.cas().deleteRange(KeyRange.ALL);
        assertThat(db.raw().count(KeyRange.ALL) + db.cas().count(KeyRange.ALL)).isZero();
    }

    private static RequestRejectedException writeUntilRejected(
            FlareDb db, Map<Bytes, Bytes> acknowledged) {
        for (int i = 0; i < MAX_WRITES; i++) {
            byte[] content = new byte[VALUE_BYTES];
            Arrays.fill(content, (byte) i);
            Bytes key = Bytes.utf8("key" + i);
            Bytes value = Bytes.wrap(content);
            Optional<FlareDbException> failure = put(db, key, value);
            if (failure.isEmpty()) {
                acknowledged.put(key, value);
            } else if (failure.get() instanceof RequestRejectedException rejected) {
                return rejected;
            }
        }
        throw new AssertionError("the disk is not full after " + MAX_WRITES + " writes");
    }

    private static void awaitWrites(FlareDb db) {
        await("writes to resume")
                .atMost(FlareProcess.DEADLINE)
                .until(() -> put(db, Bytes.utf8("after"), Bytes.utf8("v")).isEmpty());
    }

    /**
     * Returns the failure, or empty on success. The write that fills the disk may have an unknown
     * outcome.
     */
    private static Optional<FlareDbException> put(FlareDb db, Bytes key, Bytes value) {
        try {
            db.raw().put(key, value);
            return Optional.empty();
        } catch (OutcomeUnknownException | RequestRejectedException e) {
            return Optional.of(e);
        }
    }

    private static void assertAllReadable(FlareDb db, Map<Bytes, Bytes> acknowledged) {
        acknowledged.forEach((key, value) -> assertThat(db.raw().get(key)).contains(value));
    }
}
