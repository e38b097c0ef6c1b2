package io.flaredb.cli.backup;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.flaredb.cli.CliRun;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.net.HostAndPort;
import io.flaredb.node.NodeDirectory;
import io.flaredb.node.NodeServer;
import io.flaredb.pd.PdOptions;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import io.flaredb.storage.StorageOptions;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.slf4j.LoggerFactory;

/** A new cluster of one node in this process, with an etcd key space. */
final class SampleNode implements AutoCloseable {
    private static final HostAndPort ANY_PORT = new HostAndPort("127.0.0.1", 0);
    private static final Duration TIMEOUT = Duration.ofMinutes(1);

    final FlareDb db;
    final ManagedChannel etcd;
    private final NodeServer node;
    private final EtcdServer etcdServer;

    SampleNode(Path directory) {
        node =
                NodeServer.startAlone(
                        new NodeDirectory(directory),
                        ServerAddress.of(ANY_PORT),
                        StoreOptions.defaults()
                                .withStorage(new StorageOptions(8 << 20, 1 << 20, 1 << 20))
                                .withInitialRegions(new InitialRegions(1, List.of())),
                        PdOptions.defaults(),
                        failure ->
                                LoggerFactory.getLogger(SampleNode.class)
                                        .error("fatal error", failure));
        etcdServer = EtcdServer.start(node.store(), EtcdServer.DEFAULT_NAME, ANY_PORT);
        etcd =
                Grpc.newChannelBuilder(
                                etcdServer.address().toString(),
                                InsecureChannelCredentials.create())
                        .build();
        db =
                FlareDb.connect(
                        node.address().toString(), FlareDbOptions.defaults().withTimeout(TIMEOUT));
    }

    KVGrpc.KVBlockingStub kv() {
        return KVGrpc.newBlockingStub(etcd).withDeadlineAfter(TIMEOUT);
    }

    /** Writes an etcd key, and returns the revision. */
    @CanIgnoreReturnValue
    long put(String key, String value, long lease) {
        var request =
                PutRequest.newBuilder()
                        .setKey(ByteString.copyFromUtf8(key))
                        .setValue(ByteString.copyFromUtf8(value))
                        .setLease(lease);
        return kv().put(request.build()).getHeader().getRevision();
    }

    /** Runs a command that must succeed, and returns its stdout. */
    @CanIgnoreReturnValue
    String flaredb(String... args) {
        CliRun run =
                CliRun.flaredb(
                        Stream.concat(Stream.of(args), Stream.of("--endpoints=" + node.address()))
                                .toArray(String[]::new));
        assertThat(run.exitCode()).as(run.err()).isZero();
        return run.out();
    }

    @Override
    public void close() {
        db.close();
        etcd.shutdownNow();
        etcdServer.close();
        node.close();
    }
}
