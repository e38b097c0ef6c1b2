package io.flaredb.it.etcd;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import io.flaredb.etcd.proto.ClusterGrpc;
import io.flaredb.etcd.proto.CompactionRequest;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.LeaseLeasesRequest;
import io.flaredb.etcd.proto.LeaseLeasesResponse;
import io.flaredb.etcd.proto.LeaseRevokeRequest;
import io.flaredb.etcd.proto.LeaseStatus;
import io.flaredb.etcd.proto.LeaseTimeToLiveRequest;
import io.flaredb.etcd.proto.LeaseTimeToLiveResponse;
import io.flaredb.etcd.proto.MaintenanceGrpc;
import io.flaredb.etcd.proto.MemberListRequest;
import io.flaredb.etcd.proto.MemberListResponse;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.etcd.proto.StatusRequest;
import io.flaredb.etcd.proto.StatusResponse;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.proto.TxnResponse;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchGrpc;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.Node;
import io.flaredb.testlog.TestSeed;
import io.grpc.CallOptions;
import io.grpc.MethodDescriptor;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.BlockingClientCall;
import io.grpc.stub.ClientCalls;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Sends the same random requests to FlareDB and to the {@code etcd} on the path, and compares the
 * responses and the watch events. {@code -Dflaredb.it.etcdRequests} sets their number.
 */
@SuppressWarnings("NullAway.Init")
class EtcdDifferentialIT {
    private static final long SEED = TestSeed.get();
    private static final int REQUESTS = Integer.getInteger("flaredb.it.etcdRequests", 800);
    private static final int MAX_WATCHES = 4;

    /** If several operations of a transaction fail, older versions of etcd report another one. */
    private static final String FAILED_OPERATION =
            ".*(key not found|lease not found|required revision).*";

    /** The same watch on both servers. */
    private record OpenWatch(
            WatchCreateRequest request,
            BlockingClientCall<WatchRequest, WatchResponse> expected,
            BlockingClientCall<WatchRequest, WatchResponse> actual) {}

    private final Random random = new Random(SEED);
    private final RandomRequests requests = new RandomRequests(random, () -> this.revision);
    private final List<OpenWatch> watches = new ArrayList<>();
    private final Map<String, Integer> outcomes = new TreeMap<>();

    @AutoClose private ClusterObserver etcd;
    @AutoClose private ClusterObserver flaredb;
    private long revision = 1;
    private long compactRevision;

    /** Only etcd's leader knows when leases expire, so its followers list them in any order. */
    private boolean ignoresLeaseOrder;

    /** From 3.7 on, etcd has RangeStream, and omits the leases from a keys-only range. */
    private boolean isEtcd37;

    @Test
    @SuppressWarnings("SystemOut")
    void respondsLikeEtcd(@TempDir Path directory) throws Exception {
        try (EtcdEndpoint reference = EtcdEndpoint.etcd(directory);
                EtcdEndpoint tested = EtcdEndpoint.flaredb(directory)) {
            String version = reference.awaitVersion();
            tested.awaitVersion();
            etcd = new ClusterObserver(List.of(reference.address()));
            flaredb = new ClusterObserver(List.of(tested.address()));
            detectVersion();
            for (int i = 0; i < REQUESTS; i++) {
                step();
            }
            finishWatches();
            System.out.println(
                    "etcd differential: version="
                            + version
                            + " revision="
                            + revision
                            + " "
                            + outcomes);
        }
        assertThat(outcomes).containsKeys("Txn", "Range", "event", "INVALID_ARGUMENT");
    }

    @Test
    @Tag("ci")
    @SuppressWarnings("SystemOut")
    void threeNodesRespondLikeEtcdThroughRestarts(@TempDir Path directory) throws Exception {
        try (ReferenceCluster reference = new ReferenceCluster(directory);
                EtcdCluster tested = new EtcdCluster(directory)) {
            requests.omitRevisionsInTransactions();
            ignoresLeaseOrder = true;
            etcd = new ClusterObserver(reference.addresses());
            flaredb = new ClusterObserver(tested.addresses());
            detectVersion();
            compareMembers(List.of(0, 1, 2));

            Node leader = tested.killLeader();
            int lost = tested.indexOf(leader);
            reference.kill(lost);
            compareMembers(List.of((lost + 1) % 3, (lost + 2) % 3));

            reference.start(lost);
            tested.restart(leader);
            compareMembers(List.of((lost + 1) % 3, lost, (lost + 2) % 3));

            reference.restartAll();
            tested.restartAll();
            compareMembers(List.of(0, 1, 2));
        }
    }

    private void detectVersion() {
        etcd.awaitLeader();
        String version =
                MaintenanceGrpc.newBlockingStub(etcd.channel())
                        .status(StatusRequest.getDefaultInstance())
                        .getVersion();
        isEtcd37 = !version.matches("3\\.[456]\\..*");
    }

    /**
     * Only the first FlareDB node has had a request in the current term when it lists the members.
     */
    private void compareMembers(List<Integer> running) throws Exception {
        flaredb.select(running.getFirst());
        flaredb.awaitLeader();
        for (int member : running) {
            etcd.select(member);
            etcd.awaitLeader();
            flaredb.select(member);
            compare(ClusterGrpc.getMemberListMethod(), MemberListRequest.getDefaultInstance());
        }
        for (int member : running) {
            etcd.select(member);
            flaredb.select(member);
            for (int i = 0; i < REQUESTS / 40; i++) {
                etcd.awaitReplication(running);
                flaredb.awaitReplication(running);
                compare(MaintenanceGrpc.getStatusMethod(), StatusRequest.getDefaultInstance());
                step();
            }

            openWatch();
            finishWatches();
        }
    }

    private void step() throws Exception {
        int choice = random.nextInt(100);
        if (choice < 25) {
            compare(KVGrpc.getRangeMethod(), requests.range());
            if (isEtcd37) {
                compareStream(requests.streamedRange());
            }
        } else if (choice < 50) {
            compare(KVGrpc.getPutMethod(), requests.put());
        } else if (choice < 56) {
            compare(KVGrpc.getDeleteRangeMethod(), requests.delete());
        } else if (choice < 86) {
            compare(KVGrpc.getTxnMethod(), requests.txn());
        } else if (choice < 96) {
            leaseStep();
        } else if (choice < 99) {
            openWatch();
        } else {
            finishWatches(); // whether a compaction overtakes a watcher depends on timing
            var request =
                    CompactionRequest.newBuilder()
                            .setRevision(requests.revision())
                            .setPhysical(requests.oneIn(2));
            if (compare(KVGrpc.getCompactMethod(), request.build())) {
                compactRevision = request.getRevision();
            }
        }
    }

    private void compareStream(RangeRequest request) {
        assertThat(stream(flaredb, request))
                .as("seed %d, revision %d: RangeStream {%s}", SEED, revision, request)
                .isEqualTo(stream(etcd, request));
        outcomes.merge("RangeStream", 1, Integer::sum);
    }

    /** Merges the parts, whose sizes differ. */
    private Object stream(ClusterObserver server, RangeRequest request) {
        var merged = RangeResponse.newBuilder();
        try {
            KVGrpc.newBlockingStub(server.channel())
                    .withWaitForReady()
                    .withDeadlineAfter(FlareProcess.DEADLINE)
                    .rangeStream(request)
                    .forEachRemaining(each -> merged.mergeFrom(each.getRangeResponse()));
            return normalize(server, merged.build());
        } catch (StatusRuntimeException e) {
            return String.valueOf(e.getMessage());
        }
    }

    private void leaseStep() {
        long id = requests.lease();
        switch (random.nextInt(8)) {
            case 0, 1, 2, 3 ->
                    compare(
                            LeaseGrpc.getLeaseGrantMethod(),
                            LeaseGrantRequest.newBuilder().setID(id).setTTL(10_000 * id).build());
            case 4 ->
                    compare(
                            LeaseGrpc.getLeaseRevokeMethod(),
                            LeaseRevokeRequest.newBuilder().setID(id).build());
            case 5 ->
                    compare(
                            LeaseGrpc.getLeaseLeasesMethod(),
                            LeaseLeasesRequest.getDefaultInstance());
            default ->
                    compare(
                            LeaseGrpc.getLeaseTimeToLiveMethod(),
                            LeaseTimeToLiveRequest.newBuilder()
                                    .setID(id)
                                    .setKeys(requests.oneIn(2))
                                    .build());
        }
    }

    /** Returns whether the request has succeeded. */
    @CanIgnoreReturnValue
    private <Q extends Message, R extends Message> boolean compare(
            MethodDescriptor<Q, R> method, Q request) {
        Object expected = call(etcd, method, request);
        Object actual = call(flaredb, method, request);
        if (!isEtcd37
                && request instanceof TxnRequest
                && Stream.of(expected, actual)
                        .allMatch(each ->
                                each instanceof String error && error.matches(FAILED_OPERATION))) {
            return false;
        }
        assertThat(actual)
                .as(
                        "seed %d, revision %d: %s {%s}",
                        SEED, revision, method.getBareMethodName(), request)
                .isEqualTo(expected);
        if (expected instanceof Message response) {
            var header =
                    (ResponseHeader)
                            response.getField(
                                    response.getDescriptorForType().findFieldByName("header"));
            revision = Math.max(revision, header.getRevision());
        }
        String outcome =
                expected instanceof String error ? error.split(":")[0] : method.getBareMethodName();
        outcomes.merge(String.valueOf(outcome), 1, Integer::sum);
        return expected instanceof Message;
    }

    private <Q, R extends Message> Object call(
            ClusterObserver server, MethodDescriptor<Q, R> method, Q request) {
        try {
            return normalize(
                    server,
                    ClientCalls.blockingUnaryCall(
                            server.channel(),
                            method,
                            CallOptions.DEFAULT
                                    .withWaitForReady()
                                    .withDeadlineAfter(FlareProcess.DEADLINE),
                            request));
        } catch (StatusRuntimeException e) {
            return String.valueOf(e.getMessage());
        }
    }

    /** Removes the identity of the server, the elapsed time, and the order of Go's maps. */
    private Message normalize(ClusterObserver server, Message response) {
        Message.Builder normalized =
                switch (response) {
                    case LeaseTimeToLiveResponse lease ->
                            lease.toBuilder()
                                    .setTTL(Long.signum(lease.getTTL()))
                                    .clearKeys()
                                    .addAllKeys(
                                            lease.getKeysList().stream()
                                                    .sorted(
                                                            ByteString
                                                                    .unsignedLexicographicalComparator())
                                                    .toList());
                    case LeaseLeasesResponse list when ignoresLeaseOrder ->
                            LeaseLeasesResponse.newBuilder()
                                    .addAllLeases(
                                            list.getLeasesList().stream()
                                                    .sorted(
                                                            Comparator.comparingLong(
                                                                    LeaseStatus::getID))
                                                    .toList());
                    case MemberListResponse list ->
                            MemberListResponse.newBuilder()
                                    .addAllMembers(server.normalize(list.getMembersList()));
                    case StatusResponse status ->
                            StatusResponse.newBuilder()
                                    .setRaftTerm(
                                            status.getRaftTerm()
                                                    - status.getHeader().getRaftTerm());
                    case RangeResponse range when isEtcd37 -> omitLeases(range.toBuilder());
                    case TxnResponse txn when isEtcd37 -> omitLeases(txn.toBuilder());
                    default -> response.toBuilder();
                };
        FieldDescriptor field = response.getDescriptorForType().findFieldByName("header");
        var header = (ResponseHeader) response.getField(field);
        if (!(response instanceof WatchResponse watch && watch.getCanceled())) { // it is read late
            server.checkHeader(header);
        }
        long revision = header.getRevision();
        return normalized
                .setField(field, ResponseHeader.newBuilder().setRevision(revision).build())
                .build();
    }

    @CanIgnoreReturnValue
    private static RangeResponse.Builder omitLeases(RangeResponse.Builder range) {
        range.getKvsBuilderList().stream()
                .filter(each -> each.getValue().isEmpty())
                .forEach(KeyValue.Builder::clearLease);
        return range;
    }

    @CanIgnoreReturnValue
    private static TxnResponse.Builder omitLeases(TxnResponse.Builder txn) {
        for (var each : txn.getResponsesBuilderList()) {
            if (each.hasResponseRange()) {
                omitLeases(each.getResponseRangeBuilder());
            } else if (each.hasResponseTxn()) {
                omitLeases(each.getResponseTxnBuilder());
            }
        }
        return txn;
    }

    private void openWatch() throws Exception {
        if (watches.size() == MAX_WATCHES) {
            finishWatches();
        }
        WatchCreateRequest request = requests.watch();
        OpenWatch watch = new OpenWatch(request, open(etcd, request), open(flaredb, request));
        assertThat(normalize(flaredb, next(watch.actual())))
                .as("seed %d: %s", SEED, request)
                .isEqualTo(normalize(etcd, next(watch.expected())));
        watches.add(watch);
    }

    private static BlockingClientCall<WatchRequest, WatchResponse> open(
            ClusterObserver server, WatchCreateRequest request) throws Exception {
        var call = WatchGrpc.newBlockingV2Stub(server.channel()).watch();
        call.write(WatchRequest.newBuilder().setCreateRequest(request).build());
        return call;
    }

    private static WatchResponse next(BlockingClientCall<?, WatchResponse> call) throws Exception {
        return Objects.requireNonNull(
                call.read(FlareProcess.DEADLINE.toSeconds(), TimeUnit.SECONDS));
    }

    /**
     * Puts and deletes each watch's key, so that its last event is known, and compares the events.
     */
    private void finishWatches() throws Exception {
        for (OpenWatch watch : watches) {
            WatchCreateRequest request = watch.request();
            compare(
                    KVGrpc.getPutMethod(),
                    PutRequest.newBuilder().setKey(request.getKey()).build());
            compare(
                    KVGrpc.getDeleteRangeMethod(),
                    DeleteRangeRequest.newBuilder().setKey(request.getKey()).build());
            long last =
                    request.getFiltersList().contains(WatchCreateRequest.FilterType.NODELETE)
                            ? revision - 1
                            : revision;
            List<Message> expected = readUntil(etcd, watch.expected(), last);
            assertThat(readUntil(flaredb, watch.actual(), last))
                    .as("seed %d, compacted at %d: %s", SEED, compactRevision, request)
                    .isEqualTo(expected);
            outcomes.merge("event", expected.size(), Integer::sum);
        }
        watches.clear();
    }

    private List<Message> readUntil(
            ClusterObserver server, BlockingClientCall<?, WatchResponse> call, long last)
            throws Exception {
        List<Message> received = new ArrayList<>();
        for (long reached = 0; reached < last; ) {
            WatchResponse response = next(call);
            if (response.getCanceled()) {
                received.add(normalize(server, response));
                break;
            }
            for (Event event : response.getEventsList()) {
                reached = event.getKv().getModRevision();
                // etcd may already have removed some changes of the compact revision itself.
                if (reached != compactRevision) {
                    received.add(event);
                }
            }
        }
        call.cancel("done", null);
        return received;
    }
}
