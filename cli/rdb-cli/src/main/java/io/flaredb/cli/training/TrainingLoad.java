package io.flaredb.cli.training;

import com.google.common.util.concurrent.Futures;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.VersionedValue;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.proto.Compare;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.net.HostAndPort;
import io.flaredb.node.NodeServer;
import io.flaredb.rpc.bytes.ByteStrings;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Future;
import java.util.function.Function;

/**
 * Sends the common operations of both APIs, singly and in bursts, so that the JVM profiles their
 * paths.
 */
public final class TrainingLoad implements AutoCloseable {
    private static final int KEYS = 5_000;
    private static final List<Integer> BURSTS =
            List.of(1, 1, 1, 1, 1, 1, 2, 2, 4, 4, 8, 16, 32, 64, 1_000);
    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final Bytes VALUE = Bytes.wrap(new byte[128]);
    private static final Bytes COPIES = Bytes.utf8("training2/");

    private final FlareDb db;
    private final List<ManagedChannel> channels;
    private final Random random = new Random(1);

    public TrainingLoad(HostAndPort endpoint, List<HostAndPort> etcdAddresses) {
        channels =
                etcdAddresses.stream()
                        .map(address ->
                                NettyChannelBuilder.forAddress(
                                                address.resolve(),
                                                InsecureChannelCredentials.create())
                                        .directExecutor()
                                        .build())
                        .toList();
        db = FlareDb.connect(endpoint.toString(), FlareDbOptions.defaults().withTimeout(TIMEOUT));
        db.cluster().splitRegion(COPIES); // so that transactions span regions
    }

    /** Each round has about 11,000 requests. */
    public void run(int rounds) {
        for (int round = 0; round < rounds; round++) {
            BURSTS.forEach(this::send);
        }
    }

    /** Sends each operation once, which loads its classes. */
    public static void runOnce(NodeServer server) {
        try (var etcd =
                        EtcdServer.start(
                                server.store(),
                                EtcdServer.DEFAULT_NAME,
                                server.address().withPort(0));
                var load = new TrainingLoad(server.address(), List.of(etcd.address()))) {
            load.send(1);
            try (var snapshot = load.db.snapshot()) {
                snapshot.get(COPIES);
            }
        }
    }

    private void send(int burst) {
        List<Function<Bytes, Future<?>>> operations =
                List.of(
                        key -> db.raw().async().put(key, VALUE),
                        key -> db.raw().async().get(key),
                        key ->
                                db.cas()
                                        .async()
                                        .get(key)
                                        .thenCompose(found ->
                                                db.cas()
                                                        .async()
                                                        .put(
                                                                key,
                                                                found.map(VersionedValue::version)
                                                                        .orElse(0L),
                                                                VALUE)),
                        key -> db.cas().async().put(key, VALUE),
                        this::copy,
                        key -> etcd().put(put(key)),
                        key -> etcd().range(range(key)),
                        key -> etcd().txn(create(key)));

        for (var operation : operations) {
            random.ints(burst, 0, KEYS)
                    .mapToObj(number -> Bytes.utf8("training/" + number))
                    .map(operation)
                    .toList()
                    .forEach(Futures::getUnchecked);
        }
    }

    private Future<?> copy(Bytes key) {
        return db.transactionAsync(
                tx -> tx.get(key).thenAccept(_ -> tx.put(COPIES.concat(key), VALUE)));
    }

    private KVGrpc.KVFutureStub etcd() {
        var stub = KVGrpc.newFutureStub(channels.get(random.nextInt(channels.size())));
        return random.nextBoolean() ? stub : stub.withDeadlineAfter(TIMEOUT);
    }

    private static PutRequest put(Bytes key) {
        return PutRequest.newBuilder()
                .setKey(ByteStrings.toProto(key))
                .setValue(ByteStrings.toProto(VALUE))
                .build();
    }

    private static RangeRequest range(Bytes key) {
        return RangeRequest.newBuilder().setKey(ByteStrings.toProto(key)).build();
    }

    private static TxnRequest create(Bytes key) {
        return TxnRequest.newBuilder()
                .addCompare(
                        Compare.newBuilder()
                                .setKey(ByteStrings.toProto(key))
                                .setTarget(Compare.CompareTarget.MOD)
                                .setModRevision(0))
                .addSuccess(RequestOp.newBuilder().setRequestPut(put(key)))
                .addFailure(RequestOp.newBuilder().setRequestRange(range(key)))
                .build();
    }

    @Override
    public void close() {
        db.close();
        channels.forEach(ManagedChannel::shutdownNow);
    }
}
