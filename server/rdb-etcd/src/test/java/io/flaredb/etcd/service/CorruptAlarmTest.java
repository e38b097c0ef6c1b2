package io.flaredb.etcd.service;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.client.FlareDb;
import io.flaredb.etcd.TestKeySpace;
import io.flaredb.etcd.proto.AlarmMember;
import io.flaredb.etcd.proto.AlarmRequest;
import io.flaredb.etcd.proto.AlarmType;
import io.flaredb.etcd.proto.MaintenanceGrpc;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.StatusRequest;
import io.flaredb.net.HostAndPort;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.WriteSet;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CorruptAlarmTest {
    private static final Duration DEADLINE = Duration.ofMinutes(1);

    @TempDir Path directory;

    @Test
    void alarmIsActiveUntilTheReplicasAgree() throws Exception {
        try (TestKeySpace space = new TestKeySpace(directory.resolve("first"));
                StoreServer second = startStore(space, "second");
                FlareDb db = space.connectNative()) {
            var maintenance = MaintenanceGrpc.newBlockingStub(space.channel());
            AlarmRequest list = AlarmRequest.getDefaultInstance();
            maintenance.alarm(list); // waits for the key space's region
            db.cluster().addPeer(1, 2);
            setRawKey(second, new byte[1]);

            assertThat(db.cluster().checkRegion(1).isConsistent()).isFalse();

            await().atMost(DEADLINE).until(() -> maintenance.alarm(list).getAlarmsCount() == 2);
            maintenance.alarm(
                    AlarmRequest.newBuilder()
                            .setAction(AlarmRequest.AlarmAction.DEACTIVATE)
                            .setAlarm(AlarmType.CORRUPT)
                            .setMemberID(1)
                            .build());
            assertThat(maintenance.alarm(list).getAlarmsList())
                    .extracting(AlarmMember::getAlarm)
                    .containsExactly(AlarmType.CORRUPT, AlarmType.CORRUPT);
            assertThat(maintenance.status(StatusRequest.getDefaultInstance()).getErrorsList())
                    .containsExactly("memberID:1 alarm:CORRUPT ", "memberID:2 alarm:CORRUPT ");
            assertThat(fetch(space, "/readyz"))
                    .as("without a majority")
                    .isEqualToIgnoringNewLines("ok");

            setRawKey(second, null);
            assertThat(db.cluster().checkRegion(1).isConsistent()).isTrue();

            await().atMost(DEADLINE).until(() -> maintenance.alarm(list).getAlarmsCount() == 0);
        }
    }

    @Test
    void keySpaceWhoseReplicasDifferStillListsTheAlarm() {
        try (TestKeySpace space = new TestKeySpace(directory.resolve("first"));
                StoreServer second = startStore(space, "second");
                FlareDb db = space.connectNative()) {
            var maintenance = MaintenanceGrpc.newBlockingStub(space.channel());
            AlarmRequest list = AlarmRequest.getDefaultInstance();
            maintenance.alarm(list); // waits for the key space's region
            Bytes prefix = Namespace.of("etcd", "default").prefix();
            long region = space.cluster().store().node().regionOf(prefix).id().value();
            db.cluster().addPeer(region, 2);
            WriteSet writes = new WriteSet();
            writes.add(new Mutation(ColumnFamily.RAW, prefix, new byte[1]));
            second.node().engine().replicas().stageRegionState(writes);

            assertThat(db.cluster().checkRegion(region).isConsistent()).isFalse();

            await().atMost(DEADLINE)
                    .until(() ->
                            maintenance.status(StatusRequest.getDefaultInstance()).getErrorsCount()
                                    == 2);
            assertThat(maintenance.alarm(list).getAlarmsCount()).isEqualTo(2);
        }
    }

    @Test
    void probesFailOnlyWhileTheNodeRebuildsItsReplica() throws Exception {
        try (TestKeySpace space = new TestKeySpace(directory.resolve("first"));
                StoreServer second = startStore(space, "second");
                StoreServer third = startStore(space, "third");
                FlareDb db = space.connectNative()) {
            space.kv()
                    .range(RangeRequest.newBuilder().setKey(ByteString.copyFromUtf8("k")).build());
            db.cluster().addPeer(1, 2);
            db.cluster().addPeer(1, 3);
            // A store cannot export a snapshot while a file has the name of its staging directory.
            List<Path> obstacles = List.of(blockStaging(second), blockStaging(third));
            setRawKey(space.cluster().store(), new byte[1]);

            assertThat(db.cluster().checkRegion(1).isConsistent()).isFalse();

            await().atMost(DEADLINE).until(() -> fetch(space, "/health").contains("ALARM CORRUPT"));
            assertThat(fetch(space, "/readyz/data_corruption"))
                    .contains("alarm activated: CORRUPT");

            for (Path obstacle : obstacles) {
                Files.delete(obstacle);
            }
            await().atMost(DEADLINE)
                    .until(() -> {
                        db.cluster().checkRegion(1);
                        return fetch(space, "/readyz").strip().equals("ok");
                    });
        }
    }

    private static Path blockStaging(StoreServer store) throws IOException {
        Path staging = Objects.requireNonNull(store.node().engine().staging("any").getParent());
        Files.move(staging, staging.resolveSibling("moved"));
        return Files.createFile(staging);
    }

    private StoreServer startStore(TestKeySpace space, String name) {
        return StoreServer.start(
                directory.resolve(name),
                new HostAndPort("127.0.0.1", 0),
                List.of(space.cluster().address()),
                StoreOptions.defaults()
                        .withStorage(new StorageOptions(8 << 20, 1 << 20, 1 << 20))
                        .withInitialRegions(new InitialRegions(1, List.of())),
                failure -> {});
    }

    private static void setRawKey(StoreServer store, byte @Nullable [] value) {
        WriteSet writes = new WriteSet();
        writes.add(new Mutation(ColumnFamily.RAW, Bytes.utf8("damage"), value));
        store.node().engine().replicas().stageRegionState(writes);
    }

    private static String fetch(TestKeySpace space, String path) throws Exception {
        try (HttpClient http = HttpClient.newHttpClient()) {
            URI uri = URI.create("http://" + space.address() + path);
            return http.send(
                            HttpRequest.newBuilder(uri).build(),
                            HttpResponse.BodyHandlers.ofString())
                    .body();
        }
    }
}
