package io.flaredb.it.overload;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.flaredb.it.overload.RequestGenerator.pick;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.Message;
import com.google.protobuf.TextFormat;
import com.google.protobuf.util.JsonFormat;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.etcd.proto.ElectionGrpc;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.LockGrpc;
import io.flaredb.etcd.proto.MaintenanceGrpc;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.WatchGrpc;
import io.flaredb.it.overload.Burst.Caller;
import io.flaredb.it.overload.KeyGroup.Api;
import io.flaredb.it.overload.RequestGenerator.Stage;
import io.flaredb.it.process.Node;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.FlareKvInternalGrpc;
import io.flaredb.proto.kv.FlareLockGrpc;
import io.flaredb.proto.kv.FlareWatchGrpc;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.testlog.TestSeed;
import io.grpc.protobuf.ProtoServiceDescriptorSupplier;
import java.io.IOException;
import java.net.http.HttpClient;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;

/**
 * Fills nodes with several times their heap, and sends every data method with generated options, in
 * bursts. The nodes must stay alive, serve another user while the calls are open, and restart.
 *
 * <p>Replay a run with {@code -Dflaredb.seed=N}. {@code -Dflaredb.it.methods=REGEX} selects
 * methods, and {@code -Dflaredb.it.passes=N} multiplies the number of bursts.
 */
@Tag("full")
@Isolated
@Timeout(value = 1, unit = TimeUnit.HOURS)
class ExpensiveRequestsIT {
    private static final long SEED = TestSeed.get();
    private static final Pattern SELECTED =
            Pattern.compile(System.getProperty("flaredb.it.methods", ""));
    private static final int PASSES = Integer.getInteger("flaredb.it.passes", 1);
    private static final String NOT_FOR_DATA =
            "Txn.+|Extension.+|SnapshotStep|.*Restore.*|Alarm|Defragment|Snapshot|MoveLeader|Downgrade";
    private static final int REQUESTS_PER_BURST = 4;
    private static final int MAX_BYTES_OF_COPIES = 8 << 20;
    private static final List<String> CONSOLE_OPERATIONS =
            List.of("keys", "get", "put", "delete", "changes", "leases", "lease", "locks");

    private final Random random = new Random(SEED);

    @TempDir Path directory;

    @Test
    void oneNodeKeepsServing() throws Exception {
        run(1);
    }

    @Test
    void threeNodesKeepServing() throws Exception {
        run(3);
    }

    private void run(int nodes) throws Exception {
        try (SecuredCluster cluster = new SecuredCluster(directory, nodes)) {
            cluster.init("app", "other");
            try {
                new Run(cluster).execute();
            } finally {
                cluster.assertAlive(); // explains any other failure
            }
        }
    }

    /** Returns the selected methods, repeating those that have many combinations of options. */
    private static List<MethodDescriptor> methods() {
        return Stream.of(
                        FlareKvGrpc.getServiceDescriptor(),
                        FlareKvInternalGrpc.getServiceDescriptor(),
                        FlareWatchGrpc.getServiceDescriptor(),
                        FlareLockGrpc.getServiceDescriptor(),
                        KVGrpc.getServiceDescriptor(),
                        WatchGrpc.getServiceDescriptor(),
                        LeaseGrpc.getServiceDescriptor(),
                        LockGrpc.getServiceDescriptor(),
                        ElectionGrpc.getServiceDescriptor(),
                        MaintenanceGrpc.getServiceDescriptor())
                .map(service -> (ProtoServiceDescriptorSupplier) service.getSchemaDescriptor())
                .flatMap(service -> service.getServiceDescriptor().getMethods().stream())
                .filter(method -> !method.getName().matches(NOT_FOR_DATA))
                .filter(method -> SELECTED.matcher(method.getFullName()).find())
                .flatMap(method -> Collections.nCopies(PASSES * weight(method), method).stream())
                .toList();
    }

    private static Api apiOf(MethodDescriptor method) {
        return method.getFullName().startsWith("flaredb.") ? Api.NATIVE : Api.ETCD;
    }

    /** Abbreviates the lists and byte strings of a request. */
    private static String summary(Object value) {
        return switch (value) {
            case Message message ->
                    message.getAllFields().entrySet().stream()
                            .map(field ->
                                    field.getKey().getName() + "=" + summary(field.getValue()))
                            .collect(Collectors.joining(" ", "{", "}"));
            case List<?> list -> list.size() + "x" + summary(list.getFirst());
            case ByteString bytes when bytes.size() > 32 -> bytes.size() + " bytes";
            case ByteString bytes -> TextFormat.escapeBytes(bytes);
            default -> value.toString();
        };
    }

    private static int weight(MethodDescriptor method) {
        return switch (method.getName()) {
            case "Range", "Txn" -> 6;
            case "Watch", "DeleteRange", "BatchCommands" -> 2;
            default -> 1;
        };
    }

    private static String gatewayPath(MethodDescriptor method) {
        String path =
                method.getService().getName() + "/" + method.getName().replaceFirst("^Lease", "");
        return path.toLowerCase(Locale.ROOT).replace("/watch", "").replace("compact", "compaction");
    }

    /** The clients and the data of one cluster. */
    private final class Run {
        private final SecuredCluster cluster;
        private final FlareDb admin;
        private final FlareDb other;
        private final OversizedData data;
        private final long snapshotTimestamp;

        Run(SecuredCluster cluster) {
            this.cluster = cluster;
            admin = cluster.client("root");
            other = cluster.client("other");
            assertServesOtherUser(); // also waits until the stores know the users
            FlareDb app = cluster.client("app");
            data =
                    OversizedData.load(
                            app,
                            cluster.channel("app", cluster.nodes().getFirst(), Api.ETCD),
                            methods().stream()
                                    .map(ExpensiveRequestsIT::apiOf)
                                    .collect(Collectors.toSet()));
            snapshotTimestamp = app.snapshot(Duration.ofHours(1)).timestamp();
        }

        void execute() throws Exception {
            for (Stage stage : Stage.values()) {
                for (String operation : CONSOLE_OPERATIONS) {
                    if (SELECTED.matcher("console." + operation).find()) {
                        callConsole(operation, stage);
                    }
                }
                List<MethodDescriptor> methods = new ArrayList<>(methods());
                Collections.shuffle(methods, random);
                for (MethodDescriptor method : methods) {
                    call(method, stage);
                }
            }
            cluster.assertAlive();
            cluster.killAndRestart();
            assertServesOtherUser();
        }

        private void callConsole(String operation, Stage stage) throws Exception {
            String url = "https://" + SecuredCluster.httpAddress(anyNode()) + "/api/" + operation;
            log(stage + " " + url);
            HttpClient client = cluster.newHttpClient("app");
            try (Burst burst = new Burst(Caller.READS)) {
                for (int i = 0; i < 16; i++) {
                    burst.post(
                            client,
                            url,
                            generator(Api.NATIVE, stage, RegionContext.getDefaultInstance(), i == 0)
                                    .consoleRequest());
                }
                finish(burst);
            }
        }

        private void call(MethodDescriptor method, Stage stage) throws Exception {
            Api api = apiOf(method);
            Caller caller =
                    pick(random, Caller.READS, Caller.READS, Caller.NEVER_READS, Caller.ABANDONS);
            Node node = anyNode();
            String user =
                    method.getName().matches("Compact|Hash.*|Export.*|LeaseList") ? "root" : "app";
            boolean asJson =
                    api == Api.ETCD
                            && !method.getName().equals("RangeStream")
                            && random.nextInt(4) == 0;
            log(
                    "%s %s on %s, %s, caller %s"
                            .formatted(
                                    stage,
                                    method.getFullName(),
                                    node,
                                    asJson ? "JSON" : "gRPC",
                                    caller));
            try (Burst burst = new Burst(caller)) {
                for (int i = 0; i < REQUESTS_PER_BURST; i++) {
                    Message request =
                            generator(api, stage, context(method), i == 0)
                                    .generate(method.getInputType());
                    int copies =
                            Math.clamp(
                                    MAX_BYTES_OF_COPIES / (request.getSerializedSize() + 1),
                                    1,
                                    pick(random, 1, 8, asJson ? 8 : 200));
                    log("  %d x %s".formatted(copies, summary(request)));
                    if (asJson) {
                        HttpClient client = cluster.newHttpClient(user);
                        String url =
                                "https://"
                                        + SecuredCluster.etcdAddress(node)
                                        + "/v3/"
                                        + gatewayPath(method);
                        Collections.nCopies(
                                        copies,
                                        JsonFormat.printer()
                                                .omittingInsignificantWhitespace()
                                                .print(request))
                                .forEach(json -> burst.post(client, url, json));
                    } else {
                        Collections.nCopies(copies, request)
                                .forEach(copy ->
                                        burst.send(cluster.channel(user, node, api), method, copy));
                    }
                }
                finish(burst);
            }
        }

        private RequestGenerator generator(
                Api api, Stage stage, RegionContext context, boolean extreme) {
            return new RequestGenerator(random.nextLong(), data, api, stage, context, extreme);
        }

        private void finish(Burst burst) throws IOException {
            log("  " + burst.awaitOutcomes());
            assertServesOtherUser();
            cluster.assertMemoryIsBounded();
        }

        /** A request without a region is forwarded. */
        private RegionContext context(MethodDescriptor method) {
            RegionContext.Builder context = RegionContext.newBuilder();
            if (random.nextInt(3) == 0 || method.getName().matches("WatchRegion|Export.*")) {
                RegionInfo region =
                        admin.cluster().regions().stream()
                                .filter(each ->
                                        each.range()
                                                .contains(
                                                        Bytes.utf8(KeyGroup.LARGE_VALUES.prefix())))
                                .findFirst()
                                .orElseThrow();
                context.setClusterId(admin.cluster().clusterId())
                        .setRegionId(region.id())
                        .getRegionEpochBuilder()
                        .setVersion(region.epoch().version())
                        .setConfVersion(region.epoch().confVersion());
            }
            if (method.getName().matches("(Raw|Cas).*(Get|Scan|Count)")) {
                int source = random.nextInt(4);
                context.setStaleRead(source == 0)
                        .setSnapshotTimestamp(source == 1 ? snapshotTimestamp : 0);
            }
            if (random.nextInt(4) == 0) {
                context.getPriorityBuilder()
                        .setTimestamp(random.nextLong())
                        .setDurationMs(random.nextInt(3))
                        .setExclusive(random.nextBoolean())
                        .setByArrival(random.nextBoolean());
            }
            if (method.getName().startsWith("Export")) {
                context.setSnapshotTimestamp(snapshotTimestamp);
            }
            return context.build();
        }

        private Node anyNode() {
            return cluster.nodes().get(random.nextInt(cluster.nodes().size()));
        }

        private void assertServesOtherUser() {
            Node node = anyNode();
            await("another user's requests")
                    .atMost(Duration.ofMinutes(1))
                    .pollDelay(Duration.ZERO)
                    .failFast(cluster::assertAlive)
                    .ignoreExceptionsMatching(failure -> {
                        log("  the other user retries after " + failure);
                        return true;
                    })
                    .untilAsserted(() -> writeAndRead(node));
        }

        private void writeAndRead(Node node) {
            String key = "other/key";
            String value = "v".repeat(8_000);
            var etcd =
                    KVGrpc.newBlockingStub(cluster.channel("other", node, Api.ETCD))
                            .withDeadlineAfter(10, TimeUnit.SECONDS);
            etcd.put(
                    PutRequest.newBuilder()
                            .setKey(copyFromUtf8(key))
                            .setValue(copyFromUtf8(value))
                            .build());
            var range =
                    RangeRequest.newBuilder()
                            .setKey(copyFromUtf8(key))
                            .setRangeEnd(copyFromUtf8("other0"));
            assertThat(etcd.range(range.build()).getKvsList()).hasSize(1);

            other.cas().put(Bytes.utf8(key), Bytes.utf8(value));
            assertThat(other.cas().get(Bytes.utf8(key))).isPresent();
            assertThat(other.cas().scan(KeyRange.startingWith(Bytes.utf8("other/")), 9)).hasSize(1);
        }
    }

    private static void log(String line) {
        System.out.println(Instant.now().truncatedTo(ChronoUnit.MILLIS) + " " + line);
    }
}
