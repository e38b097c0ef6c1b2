package io.flaredb.it.commands;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasResult;
import io.flaredb.client.FlareDb;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.VersionedValue;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ReadyLine;
import io.flaredb.proto.kv.CasPutRequest;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests {@code flaredb dev}, including that it shares its data directory format with the embedded
 * store.
 */
class DevIT {
    private static final Bytes KEY = Bytes.utf8("k");

    @TempDir Path directory;

    @Test
    void devAndEmbeddedStoreReadEachOthersData() {
        long before;
        try (FlareDb embedded = FlareDb.openEmbedded(directory, FlareProcess.CLIENT_OPTIONS)) {
            embedded.raw().put(KEY, Bytes.utf8("embedded"));
            assertThat(embedded.cas().put(KEY, 0, Bytes.utf8("one")))
                    .isEqualTo(new CasResult.Swapped(1));
            before = embedded.tso().next();
        }

        try (FlareProcess dev = dev()) {
            ReadyLine ready = dev.awaitReady();
            try (FlareDb remote = FlareDb.connect(ready.after("pd"), FlareProcess.CLIENT_OPTIONS)) {
                assertThat(remote.raw().get(KEY)).contains(Bytes.utf8("embedded"));
                assertThat(remote.cas().put(KEY, 1, Bytes.utf8("two")))
                        .isEqualTo(new CasResult.Swapped(2));
                assertThat(remote.tso().next()).isGreaterThan(before);
                before = remote.tso().next();
            }
            assertThatExceptionOfType(RequestRejectedException.class)
                    .isThrownBy(() -> FlareDb.openEmbedded(directory))
                    .withMessageContaining("in use")
                    .withMessageContaining(directory.toString());
            dev.kill();
        }

        try (FlareDb embedded = FlareDb.openEmbedded(directory, FlareProcess.CLIENT_OPTIONS)) {
            assertThat(embedded.cas().get(KEY)).contains(new VersionedValue(2, Bytes.utf8("two")));
            assertThat(embedded.tso().next()).isGreaterThan(before);
        }
    }

    @Test
    void secondProcessOnSameDirectoryExitsWithClearError() {
        try (FlareProcess first = dev()) {
            first.awaitReady();

            FlareProcess.ProcessResult second = dev().awaitExit();

            assertThat(second.exitCode()).as(second.toString()).isEqualTo(1);
            assertThat(second.errorLine()).contains("in use").contains(directory.toString());
            assertThat(first.isAlive()).isTrue();
        }
    }

    @Test
    void servesKeysAndTimestampsAtEachOfItsAddresses() {
        try (FlareProcess dev =
                FlareProcess.flaredb(
                        "dev",
                        "--data-dir=" + directory,
                        "--pd-addr=127.0.0.1:0",
                        "--addr=localhost:0")) {
            ReadyLine ready = dev.awaitReady();
            assertThat(ready.after("pd")).isNotEqualTo(ready.after("store"));

            for (String address : List.of(ready.after("pd"), ready.after("store"))) {
                ManagedChannel channel =
                        Grpc.newChannelBuilder(address, InsecureChannelCredentials.create())
                                .build();
                try (FlareDb db = FlareDb.connect(address, FlareProcess.CLIENT_OPTIONS)) {
                    var put =
                            CasPutRequest.newBuilder().setKey(ByteString.copyFromUtf8("k")).build();
                    long version = FlareKvGrpc.newBlockingStub(channel).casPut(put).getVersion();

                    assertThat(db.cas().get(KEY).orElseThrow().version()).isEqualTo(version);
                    assertThat(db.tso().next()).isPositive();
                } finally {
                    channel.shutdownNow();
                }
            }
        }
    }

    private FlareProcess dev() {
        return FlareProcess.flaredb(
                "dev",
                "--data-dir",
                directory.toString(),
                "--pd-addr",
                "127.0.0.1:0",
                "--addr",
                "127.0.0.1:0");
    }
}
