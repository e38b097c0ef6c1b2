package io.flaredb.it.simulation;

import static io.flaredb.it.simulation.world.World.SECOND;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.ScanDigest;
import io.flaredb.it.history.append.ListAppendChecker;
import io.flaredb.it.history.append.ListOperation;
import io.flaredb.it.history.append.ListTransaction;
import io.flaredb.it.history.append.ListTransaction.Status;
import io.flaredb.it.simulation.cluster.SimulatedClient;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.proto.kv.CasBatchRequest;
import io.flaredb.proto.kv.CasCheck;
import io.flaredb.proto.kv.CasGetResponse;
import io.flaredb.proto.kv.CasOperation;
import io.flaredb.proto.kv.CasScanRequest;
import io.flaredb.proto.kv.CommitRequest;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.SnapshotOpenRequest;
import io.flaredb.proto.kv.SnapshotUpdateRequest;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;

/**
 * Appends to lists in transactions and batches across regions, and checks strict serializability.
 */
final class SimulatedTransactions extends SimulatedWorkload {
    /** New keys keep the lists short. */
    private static final long KEY_LIFETIME_NANOS = 20 * SECOND;

    private final List<ListTransaction> history = new ArrayList<>();
    private final int listsPerPrefix;
    private final double snapshotShare;
    private final double scanShare;
    private final double priorityShare;
    private final double privateShare;
    private int lastElement;
    private int lastPrivateList;

    SimulatedTransactions(SimulatedCluster cluster) {
        super(cluster, "lists");
        this.listsPerPrefix = (int) world.between(1, 6);
        this.privateShare = world.pick(List.of(0.0, 0.3, 0.7));
        this.snapshotShare = world.pick(List.of(0.0, 0.05, 0.2));
        this.scanShare = world.pick(List.of(0.0, 0.1, 0.3));
        this.priorityShare = world.pick(List.of(0.0, 0.1, 0.5));
    }

    @Override
    CompletableFuture<?> runOperation(SimulatedClient client) {
        if (world.chance(snapshotShare)) {
            return readSnapshot(client);
        }
        if (world.chance(scanShare)) {
            return scan(client);
        }
        long startNanos = world.nowNanos();
        RegionContext.Builder context = RegionContext.newBuilder();
        if (world.chance(priorityShare)) {
            world.reached("transaction has priority");
            context.getPriorityBuilder()
                    .setTimestamp(startNanos)
                    .setDurationMs(world.random().nextInt(3_000))
                    .setExclusive(world.chance(0.5));
        }
        // A conflict would abort a delayed commit before it could show a bug.
        String privateList = world.chance(privateShare) ? "list-" + ++lastPrivateList : null;
        NavigableMap<String, CompletableFuture<CasGetResponse>> reads = new TreeMap<>();
        for (int i = world.random().nextInt(4); i >= 0; i--) {
            reads.computeIfAbsent(
                    chooseKey(privateList != null ? privateList : chooseList()),
                    key -> read(client, key, context.build()));
        }
        return CompletableFuture.allOf(reads.values().toArray(CompletableFuture<?>[]::new))
                .thenCompose(_ -> {
                    Attempt attempt = new Attempt();
                    attempt.request.setPriority(context.getPriority().getTimestamp());
                    reads.forEach((key, read) -> attempt.add(key, read.join()));
                    return attempt.commit(client, reads.firstKey());
                });
    }

    private String chooseList() {
        return "list"
                + world.nowNanos() / KEY_LIFETIME_NANOS
                + "."
                + world.random().nextInt(listsPerPrefix);
    }

    /** Reads one page, which is atomic. */
    private CompletableFuture<?> scan(SimulatedClient client) {
        long startNanos = world.nowNanos();
        String start = world.pick(LETTERS);
        var request =
                CasScanRequest.newBuilder()
                        .setStartKey(utf8(start))
                        .setEndKey(utf8("i"))
                        .setLimit(40);
        return send(client, KvMethod.CAS_SCAN, request.build(), start)
                .thenAccept(page -> {
                    List<ListOperation> reads =
                            page.getEntriesList().stream()
                                    .filter(entry ->
                                            entry.getKey().toStringUtf8().contains("/list"))
                                    .map(entry ->
                                            toRead(entry.getKey().toStringUtf8(), entry.getValue()))
                                    .toList();
                    recordRead("scan", startNanos, reads);
                });
    }

    private void recordRead(String kind, long startNanos, List<ListOperation> reads) {
        history.add(
                new ListTransaction(
                        kind + history.size(),
                        Status.COMMITTED,
                        startNanos,
                        world.nowNanos(),
                        OptionalLong.empty(),
                        reads));
    }

    /** Reads a current list of each prefix in a range, and leaves some snapshots to expire. */
    private CompletableFuture<?> readSnapshot(SimulatedClient client) {
        long startNanos = world.nowNanos();
        String start = world.chance(0.5) ? "" : world.pick(LETTERS.subList(0, 4));
        String end = world.chance(0.5) ? "" : world.pick(LETTERS.subList(4, 8)) + "0";
        KeyRange range = new KeyRange(Bytes.utf8(start), Bytes.utf8(end));
        List<String> keys =
                LETTERS.stream()
                        .map(letter -> letter + "/" + chooseList())
                        .filter(key -> range.contains(Bytes.utf8(key)))
                        .toList();
        var open =
                SnapshotOpenRequest.newBuilder()
                        .setHandleId(++lastElement)
                        .setLifetimeMs(5_000)
                        .setStartKey(utf8(start))
                        .setEndKey(utf8(end))
                        .build();
        return send(client, KvMethod.SNAPSHOT_OPEN, open, start)
                .thenCompose(opened -> {
                    var update =
                            SnapshotUpdateRequest.newBuilder()
                                    .setHandleId(open.getHandleId())
                                    .setTimestamp(opened.getTimestamp())
                                    .setStartKey(utf8(start))
                                    .setEndKey(utf8(end))
                                    .build();
                    return readAt(client, keys, opened.getTimestamp(), startNanos)
                            .thenCompose(_ ->
                                    send(
                                            client,
                                            world.chance(0.2)
                                                    ? KvMethod.SNAPSHOT_RENEW
                                                    : KvMethod.SNAPSHOT_RELEASE,
                                            update,
                                            start));
                });
    }

    private CompletableFuture<?> readAt(
            SimulatedClient client, List<String> keys, long timestamp, long startNanos) {
        long openedNanos = world.nowNanos();
        RegionContext context = RegionContext.newBuilder().setSnapshotTimestamp(timestamp).build();
        List<ListOperation> reads = new ArrayList<>();
        return CompletableFuture.allOf(
                        keys.stream()
                                .map(key ->
                                        get(client, key, context)
                                                .thenAccept(response ->
                                                        reads.add(
                                                                toRead(key, response.getValue()))))
                                .toArray(CompletableFuture<?>[]::new))
                .whenComplete((_, _) ->
                        history.add(
                                new ListTransaction(
                                        "snapshot" + history.size(),
                                        Status.COMMITTED,
                                        startNanos,
                                        openedNanos,
                                        OptionalLong.of(timestamp),
                                        reads)))
                .thenRun(() -> world.reached("read snapshot checked"));
    }

    private final class Attempt {
        private final long startNanos = world.nowNanos();
        private final CommitRequest.Builder request = CommitRequest.newBuilder();
        private final ScanDigest digest = new ScanDigest();
        private final List<ListOperation> operations = new ArrayList<>();
        private final StringBuilder summary = new StringBuilder();

        /** Appends to a key, or validates its read by version or as a scan. */
        void add(String key, CasGetResponse read) {
            operations.add(toRead(key, read.getValue()));
            summary.append(' ').append(key).append('@').append(read.getVersion());
            var step =
                    CasOperation.newBuilder()
                            .setKey(utf8(key))
                            .setExpectedVersion(read.getVersion());
            if (world.chance(0.6)) {
                operations.add(new ListOperation.Append(key, ++lastElement));
                summary.append('+').append(lastElement);
                request.addOperations(
                        step.setSwap(read.getValue().concat(utf8(lastElement + "\n"))));
            } else if (world.chance(0.7)) {
                request.addOperations(step.setCheck(CasCheck.getDefaultInstance()));
            } else {
                request.addRangesBuilder().setStartKey(utf8(key)).setEndKey(utf8(key + "!"));
                if (read.getVersion() != 0) {
                    digest.add(Bytes.utf8(key), read.getVersion());
                }
            }
        }

        CompletableFuture<?> commit(SimulatedClient client, String anchor) {
            if (request.getRangesCount() == 0 && world.chance(0.3)) {
                var batch =
                        CasBatchRequest.newBuilder()
                                .addAllOperations(request.getOperationsList())
                                .build();
                return send(client, KvMethod.CAS_BATCH, batch, anchor)
                        .whenComplete((response, _) ->
                                end(
                                        response == null
                                                ? Status.UNKNOWN
                                                : statusOf(response.hasSwapped()),
                                        0));
            }
            return send(
                            client,
                            KvMethod.COMMIT,
                            request.setScanDigest(digest.value()).build(),
                            anchor)
                    .whenComplete((response, _) -> {
                        if (response == null) {
                            end(Status.UNKNOWN, 0);
                        } else {
                            end(statusOf(response.hasTimestamp()), response.getTimestamp());
                        }
                    });
        }

        private static Status statusOf(boolean committed) {
            return committed ? Status.COMMITTED : Status.ABORTED;
        }

        private void end(Status status, long timestamp) {
            String name = "T" + history.size();
            trace(name + summary + ": " + status);
            world.reached("transaction " + status);
            history.add(
                    new ListTransaction(
                            name,
                            status,
                            startNanos,
                            world.nowNanos(),
                            timestamp == 0 ? OptionalLong.empty() : OptionalLong.of(timestamp),
                            operations));
        }
    }

    @Override
    CompletableFuture<CasGetResponse> read(SimulatedClient client, String key) {
        return read(client, key, RegionContext.getDefaultInstance());
    }

    private CompletableFuture<CasGetResponse> read(
            SimulatedClient client, String key, RegionContext context) {
        long startNanos = world.nowNanos();
        return get(client, key, context)
                .thenApply(response -> {
                    recordRead("get", startNanos, List.of(toRead(key, response.getValue())));
                    return response;
                });
    }

    private static ListOperation toRead(String key, ByteString value) {
        return new ListOperation.Read(
                key, value.toStringUtf8().lines().mapToInt(Integer::parseInt).toArray());
    }

    @Override
    void check() {
        ListAppendChecker.check(history).forEach(anomaly -> world.fail(anomaly.toString()));
    }
}
