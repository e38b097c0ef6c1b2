package io.flaredb.it.errors;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.it.process.FirstRegion;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.SingleNodeCluster;
import io.flaredb.proto.kv.CompareAndSwapRequest;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.RawGetRequest;
import io.flaredb.proto.kv.RawPutRequest;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Tests that invalid requests are rejected, whether they come from the CLI, the Java client or a
 * plain gRPC client.
 */
class BadRequestIT {
    private static final String LONGEST_KEY = "k".repeat(4 * 1024);
    private static final int LARGEST_VALUE_BYTES = 4 * 1024 * 1024;

    @SuppressWarnings("NullAway.Init")
    private static SingleNodeCluster cluster;

    @SuppressWarnings("NullAway.Init")
    private static FlareDb db;

    @BeforeAll
    static void start(@TempDir Path directory) {
        cluster = SingleNodeCluster.started(directory);
        db = FlareDb.connect(cluster.pdAddress(), FlareProcess.CLIENT_OPTIONS);
        db.raw().put(Bytes.utf8("untouched"), Bytes.utf8("value"));
    }

    @AfterAll
    static void stop() {
        db.close();
        cluster.close();
    }

    @AfterEach
    void assertClusterStillServes() {
        assertThat(cluster.pd().isAlive()).isTrue();
        assertThat(cluster.server().isAlive()).isTrue();
        assertThat(db.raw().get(Bytes.utf8("untouched"))).contains(Bytes.utf8("value"));
        assertThat(db.tso().next()).isPositive();
    }

    static Stream<Arguments> invalidCommands() {
        return Stream.of(
                invalid("key is empty", "raw", "put", "", "v"),
                invalid("key is empty", "raw", "get", ""),
                invalid("key is empty", "cas", "put", "", "v", "--expect", "0"),
                invalid("4096", "raw", "put", LONGEST_KEY + "k", "v"),
                invalid("4096", "raw", "get", LONGEST_KEY + "k"),
                invalid("4096", "cas", "delete", LONGEST_KEY + "k", "--expect", "0"),
                invalid("seven", "cas", "put", "k", "v", "--expect", "seven"),
                invalid("-1", "cas", "put", "k", "v", "--expect=-1"),
                invalid(
                        "18446744073709551616",
                        "cas",
                        "delete",
                        "k",
                        "--expect",
                        "18446744073709551616"),
                invalid("--colour", "raw", "get", "k", "--colour"),
                invalid("frobnicate", "frobnicate"),
                invalid("many", "tso", "--count", "many"),
                invalid("soon", "raw", "get", "k", "--timeout", "soon"),
                invalid("nowhere", "raw", "get", "k", "--endpoints", "nowhere"),
                invalid("127.0.0.1:99999", "raw", "get", "k", "--endpoints", "127.0.0.1:99999"),
                invalid("hex", "raw", "get", "zz", "--encoding", "hex"));
    }

    private static Arguments invalid(String expectedText, String... command) {
        return Arguments.of(expectedText, command);
    }

    @ParameterizedTest
    @MethodSource("invalidCommands")
    @Tag("full")
    void cliRejectsInvalidArgumentAndNamesIt(String expectedText, String[] command) {
        ProcessResult finished = cluster.cli().run(command);

        assertThat(finished.exitCode()).as(finished.toString()).isEqualTo(2);
        assertThat(finished.stderr())
                .contains(expectedText)
                .startsWith("flaredb: ")
                .doesNotContain("\tat ");
        assertThat(finished.stdout()).isEmpty();
    }

    @Test
    void acceptsKeyOfMaximumSize() {
        ProcessResult put =
                cluster.cli().run("cas", "put", LONGEST_KEY, "v", "--expect=0", "--timeout=3m");

        assertThat(put.exitCode()).as(put.toString()).isZero();
    }

    @Test
    void clientRejectsOversizedValueAndAcceptsMaximumSize() {
        Bytes key = Bytes.utf8("large");
        Bytes largest = Bytes.wrap(new byte[LARGEST_VALUE_BYTES]);

        assertThatExceptionOfType(InvalidRequestException.class)
                .isThrownBy(() -> db.raw().put(key, Bytes.wrap(new byte[LARGEST_VALUE_BYTES + 1])))
                .withMessageContaining("4194304");

        assertThat(db.raw().get(key)).isEmpty();
        db.raw().put(key, largest);
        assertThat(db.raw().get(key)).contains(largest);
    }

    /**
     * Bypasses the Java client to test the store's own validation, as a third-party client would.
     */
    @ParameterizedTest
    @ValueSource(ints = {0, 4 * 1024 + 1})
    void storeRejectsEmptyOrOversizedKey(int sizeBytes) {
        ByteString key = ByteString.copyFrom(new byte[sizeBytes]);
        RawGetRequest get =
                RawGetRequest.newBuilder().setContext(FirstRegion.context(db)).setKey(key).build();
        CompareAndSwapRequest swap =
                CompareAndSwapRequest.newBuilder()
                        .setContext(FirstRegion.context(db))
                        .setKey(key)
                        .build();

        assertRejected("key", stub -> stub.rawPut(rawPut(key, ByteString.EMPTY)));
        assertRejected("key", stub -> stub.rawGet(get));
        assertRejected("key", stub -> stub.compareAndSwap(swap));
    }

    @Test
    void storeRejectsOversizedValue() {
        ByteString key = ByteString.copyFromUtf8("large over the wire");
        ByteString value = ByteString.copyFrom(new byte[LARGEST_VALUE_BYTES + 1]);

        assertRejected("value", stub -> stub.rawPut(rawPut(key, value)));

        assertThat(db.raw().get(Bytes.utf8("large over the wire"))).isEmpty();
    }

    /** An oversized message must be rejected before it can exhaust the store's memory. */
    @Test
    void storeRejectsOversizedMessage() {
        ByteString key = ByteString.copyFromUtf8("huge over the wire");
        ByteString value = ByteString.copyFrom(new byte[64 * 1024 * 1024]);

        Status status = statusOf(stub -> stub.rawPut(rawPut(key, value)));

        assertThat(status.getCode()).isEqualTo(Status.Code.RESOURCE_EXHAUSTED);
        assertThat(db.raw().get(Bytes.utf8("huge over the wire"))).isEmpty();
    }

    private static RawPutRequest rawPut(ByteString key, ByteString value) {
        return RawPutRequest.newBuilder()
                .setContext(FirstRegion.context(db))
                .setKey(key)
                .setValue(value)
                .build();
    }

    private static void assertRejected(String expectedText, KvCall call) {
        Status status = statusOf(call);

        assertThat(status.getCode()).isEqualTo(Status.Code.INVALID_ARGUMENT);
        assertThat(status.getDescription())
                .contains(expectedText)
                .containsAnyOf("must be between", "the maximum is");
    }

    private static Status statusOf(KvCall call) {
        ManagedChannel channel =
                Grpc.newChannelBuilder(cluster.serverAddress(), InsecureChannelCredentials.create())
                        .build();
        try {
            call.send(FlareKvGrpc.newBlockingStub(channel));
            return Status.OK;
        } catch (StatusRuntimeException e) {
            return e.getStatus();
        } finally {
            channel.shutdownNow();
        }
    }

    /** A direct gRPC call. */
    private interface KvCall {
        void send(FlareKvGrpc.FlareKvBlockingStub stub);
    }
}
