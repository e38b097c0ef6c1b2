package io.flaredb.it.torture.nemesis;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.etcd.proto.Compare;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.TortureCluster;
import io.flaredb.it.torture.workload.KeyPool;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.RawPutRequest;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.random.RandomGenerator;

/**
 * Overloads all nodes with writes: unary native calls, batch streams of Java clients, and etcd
 * transactions. The writes change no data that the workloads check.
 */
final class FloodFault implements Fault {
    /** The connections of each kind, per node. */
    private static final int CONNECTIONS = 4;

    private static final int IN_FLIGHT_PER_CONNECTION = 128;
    private static final Duration TIMEOUT = Duration.ofSeconds(5);

    /** Keeps the requests to a stopped node from spinning. */
    private static final Duration FAILURE_PAUSE = Duration.ofMillis(500);

    private static final String NAME = "overload";
    private static final String VALUE = "x".repeat(128);

    /** Its comparison fails, so it creates no revision that the etcd audit could not explain. */
    private static final TxnRequest ETCD_WRITE =
            TxnRequest.newBuilder()
                    .addCompare(
                            Compare.newBuilder()
                                    .setKey(ByteString.copyFromUtf8(NAME))
                                    .setVersion(1))
                    .addSuccess(
                            RequestOp.newBuilder()
                                    .setRequestPut(
                                            PutRequest.newBuilder()
                                                    .setKey(ByteString.copyFromUtf8(NAME))
                                                    .setValue(ByteString.copyFromUtf8(VALUE))))
                    .build();

    /** These codes mean that the requests are malformed, and cause no load. */
    private static final Set<Status.Code> UNEXPECTED_CODES =
            Set.of(
                    Status.Code.INVALID_ARGUMENT,
                    Status.Code.UNIMPLEMENTED,
                    Status.Code.PERMISSION_DENIED);

    private final List<ManagedChannel> channels = new ArrayList<>();
    private final List<FlareDb> clients = new ArrayList<>();
    private final List<Runnable> writes = new ArrayList<>();
    private final List<Future<?>> senders = new ArrayList<>();
    private final ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor();

    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) {
        for (int i = 0; i < CONNECTIONS; i++) {
            String key = KeyPool.keyOf(random.nextInt(cluster.regions()), NAME);
            cluster.openChannels().forEach(channel -> addUnary(channel, key));
            cluster.openEtcdChannels(false).forEach(this::addEtcd);
            cluster.servers().forEach(_ -> addClient(cluster.connector(TIMEOUT).get(), key));
        }
        for (int i = 0; i < IN_FLIGHT_PER_CONNECTION; i++) {
            writes.forEach(write -> senders.add(threads.submit(() -> repeat(write))));
        }
        return new Injection(
                "%d writes in flight from %d clients".formatted(senders.size(), writes.size()),
                cluster.servers().stream().anyMatch(Machine::isRunning));
    }

    private void addUnary(ManagedChannel channel, String key) {
        RawPutRequest request =
                RawPutRequest.newBuilder()
                        .setKey(ByteString.copyFromUtf8(key))
                        .setValue(ByteString.copyFromUtf8(VALUE))
                        .build();
        channels.add(channel);
        writes.add(() -> {
            var _ = FlareKvGrpc.newBlockingStub(channel).withDeadlineAfter(TIMEOUT).rawPut(request);
        });
    }

    private void addEtcd(ManagedChannel channel) {
        channels.add(channel);
        writes.add(() -> {
            var _ = KVGrpc.newBlockingStub(channel).withDeadlineAfter(TIMEOUT).txn(ETCD_WRITE);
        });
    }

    private void addClient(FlareDb db, String key) {
        clients.add(db);
        writes.add(() -> db.raw().put(Bytes.utf8(key), Bytes.utf8(VALUE)));
    }

    private void repeat(Runnable write) {
        while (!threads.isShutdown()) {
            try {
                write.run();
            } catch (StatusRuntimeException | FlareDbException e) {
                if (UNEXPECTED_CODES.contains(Status.fromThrowable(e).getCode())) {
                    throw e;
                }
                LockSupport.parkNanos(FAILURE_PAUSE.toNanos());
            }
        }
    }

    /** Outlasts the timeout, so that queued requests expire. */
    @Override
    public Duration duration(Duration planned) {
        return planned.plus(TIMEOUT);
    }

    /** Disconnects the unary callers while their requests are queued. */
    @Override
    public void heal(TortureCluster cluster) throws Exception {
        threads.shutdown();
        channels.forEach(ManagedChannel::shutdownNow);
        try {
            for (Future<?> sender : senders) {
                sender.get(1, TimeUnit.MINUTES);
            }
        } finally {
            clients.forEach(FlareDb::close);
        }
    }
}
