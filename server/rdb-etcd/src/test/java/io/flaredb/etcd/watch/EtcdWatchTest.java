package io.flaredb.etcd.watch;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.flaredb.etcd.EtcdRequests.delete;
import static io.flaredb.etcd.EtcdRequests.put;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.auth.Permission;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.TestCaller;
import io.flaredb.etcd.TestKeySpace;
import io.flaredb.etcd.auth.Tokens;
import io.flaredb.etcd.mvcc.EtcdMemory;
import io.flaredb.etcd.proto.CompactionRequest;
import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.LeaseKeepAliveRequest;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.proto.WatchCancelRequest;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchCreateRequest.FilterType;
import io.flaredb.etcd.proto.WatchGrpc;
import io.flaredb.etcd.proto.WatchProgressRequest;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.flaredb.etcd.request.EtcdRequestLimits;
import io.flaredb.etcd.service.KeySpaceClient;
import io.flaredb.net.HostAndPort;
import io.flaredb.node.NodeDirectory;
import io.flaredb.node.NodeServer;
import io.flaredb.pd.PdOptions;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreNode;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.server.watch.WatchAdmission;
import io.flaredb.server.watch.WatchLimits;
import io.flaredb.server.watch.WatchMetrics;
import io.flaredb.server.watch.WatchResources;
import io.flaredb.storage.StorageOptions;
import io.flaredb.testcerts.TestCertificates;
import io.flaredb.testlog.TestSeed;
import io.grpc.Grpc;
import io.grpc.InsecureServerCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.stub.BlockingClientCall;
import io.grpc.stub.MetadataUtils;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The tests share a key space, in which each uses its own prefix. */
class EtcdWatchTest {
    private static final EtcdWatchLimits TINY =
            new EtcdWatchLimits(100, 1_000, 1 << 20, Duration.ofHours(1));

    @TempDir static Path directory;
    private static TestKeySpace keySpace;

    private final String prefix = UUID.randomUUID() + "/";
    private final MemoryBudget budget = new MemoryBudget(HeapBudget.UNSENT_RESPONSES, 10_000);
    private final SimpleMeterRegistry meters = new SimpleMeterRegistry();
    private final List<EtcdWatchDispatcher> dispatchers = new ArrayList<>();

    @BeforeAll
    static void start() {
        keySpace = new TestKeySpace(directory);
    }

    @AfterAll
    static void stop() {
        keySpace.close();
    }

    @AfterEach
    void releasesAllMemory() {
        dispatchers.forEach(EtcdWatchDispatcher::close);
        assertThat(budget.usedBytes()).isZero();
    }

    @Test
    void deliversPastAndLiveEventsAfterAHalfClose() throws Exception {
        long first = write("a", "1");
        write("a", "2");
        var call = WatchGrpc.newBlockingV2Stub(keySpace.channel()).watch();
        call.write(create(all().setStartRevision(first).setPrevKv(true)));
        call.halfClose();

        assertThat(read(call).getCreated()).isTrue();
        assertThat(describe(read(call))).containsExactly("a=1", "a=2 was 1");
        keySpace.kv().deleteRange(delete(prefix + "a", "").build());
        assertThat(describe(read(call))).containsExactly("-a was 2");
        call.cancel("done", null);
    }

    @Test
    void handlesMoreRequestsThanItQueues() throws Exception {
        var call = WatchGrpc.newBlockingV2Stub(keySpace.channel()).watch();
        for (int i = 0; i < 1_000; i++) {
            call.write(create(all()));
        }

        for (int i = 0; i < 1_000; i++) {
            assertThat(read(call).getWatchId()).isEqualTo(i);
        }
        call.cancel("done", null);
    }

    @Test
    void endsStreamsWhenTheServerStops() throws Exception {
        EtcdServer second =
                EtcdServer.start(
                        keySpace.cluster().store(),
                        EtcdServer.DEFAULT_NAME,
                        new HostAndPort("127.0.0.1", 0));
        ManagedChannel channel = TestKeySpace.connect(second.address());
        var watch = WatchGrpc.newBlockingV2Stub(channel).watch();
        watch.write(create(all()));
        read(watch);
        var keepAlive = LeaseGrpc.newBlockingV2Stub(channel).leaseKeepAlive();
        keepAlive.write(LeaseKeepAliveRequest.getDefaultInstance());
        read(keepAlive);

        second.close();

        assertThatThrownBy(() -> read(watch)).hasMessage("UNAVAILABLE: etcdserver: server stopped");
        assertThatThrownBy(() -> read(keepAlive))
                .hasMessage("UNAVAILABLE: etcdserver: server stopped");
        channel.shutdownNow();
    }

    @Test
    @Tag("full")
    void endsOnlyTheStreamsThatRequireALeaderDuringAnOutage(@TempDir Path other) throws Exception {
        try (TestKeySpace failing = new TestKeySpace(other)) {
            Metadata headers = new Metadata();
            headers.put(Metadata.Key.of("hasleader", Metadata.ASCII_STRING_MARSHALLER), "true");
            var stub = WatchGrpc.newBlockingV2Stub(failing.channel());
            var patient = stub.watch();
            var requiring =
                    stub.withInterceptors(MetadataUtils.newAttachHeadersInterceptor(headers))
                            .watch();
            for (var call : List.of(patient, requiring)) {
                call.write(create(all()));
                read(call);
            }

            failing.cluster().store().node().close();

            assertThatThrownBy(() -> read(requiring))
                    .hasMessage("UNAVAILABLE: etcdserver: no leader");
            assertThatThrownBy(() -> patient.read(1, TimeUnit.MILLISECONDS))
                    .isInstanceOf(TimeoutException.class);
        }
    }

    @Test
    void rejectsANegativeStartRevision() {
        Client client = new Client(dispatcher(TINY));

        client.stream.onRequest(create(all().setStartRevision(-1)));

        assertThat(client.next())
                .returns(-1L, WatchResponse::getWatchId)
                .returns(true, WatchResponse::getCanceled)
                .returns(
                        "etcdserver: mvcc: required revision has been compacted",
                        WatchResponse::getCancelReason);
    }

    /** A client resumes after the revision of a notification, which would be before its start. */
    @Test
    void reportsNoProgressWhileAWatcherStartsInTheFuture() {
        long now = write("a", "0");
        Client client = new Client(dispatcher(TINY));
        client.watch(all().setStartRevision(now + 2));

        client.stream.onRequest(
                WatchRequest.newBuilder()
                        .setProgressRequest(WatchProgressRequest.getDefaultInstance())
                        .build());
        client.stream.onRequest(create(all()));

        assertThat(client.next().getCreated()).isTrue();
    }

    @Test
    void appliesFiltersAndStartsInTheFuture() {
        long now = write("a", "0");
        Client client = new Client(dispatcher(TINY));
        client.watch(all().addFilters(FilterType.NOPUT));
        client.watch(all().addFilters(FilterType.NODELETE).setStartRevision(now + 2));
        write("a", "1");
        write("a", "2");
        keySpace.kv().deleteRange(delete(prefix + "a", "").build());

        var responses = client.untilProgress();

        assertThat(eventsOf(responses, 0)).containsExactly("-a");
        assertThat(eventsOf(responses, 1)).containsExactly("a=2");
    }

    @Test
    void deliversWholeRevisionsInOrderToClientsThatPause() {
        long seed = TestSeed.get();
        Random random = new Random(seed);
        long start = write("start", "") + 1;
        EtcdWatchDispatcher dispatcher = dispatcher(TINY);
        List<Client> clients =
                List.of(new Client(dispatcher), new Client(dispatcher), new Client(dispatcher));
        Map<String, String> values = new TreeMap<>();
        List<String> expected = new ArrayList<>();
        for (int step = 0; step < 150; step++) {
            if (step % 50 == 0) {
                var request = all().setStartRevision(start).setPrevKv(step > 0);
                clients.forEach(client -> client.stream.onRequest(create(request)));
            }
            clients.get(random.nextInt(clients.size())).setReady(random.nextBoolean());
            var txn = TxnRequest.newBuilder();
            for (int i = 0; i < 12; i += 1 + random.nextInt(8)) {
                String value = step + "v".repeat(random.nextInt(600));
                String previous = values.put("k" + i, value);
                expected.add("k" + i + "=" + value + (previous == null ? "" : " was " + previous));
                txn.addSuccess(RequestOp.newBuilder().setRequestPut(put(prefix + "k" + i, value)));
            }
            keySpace.kv().txn(txn.build());
        }
        clients.forEach(client -> client.setReady(true));

        for (Client client : clients) {
            var responses = client.untilProgress();
            assertThat(responses.getLast().getHeader().getRevision()).isEqualTo(start + 149);
            assertThat(eventsOf(responses, 0))
                    .isEqualTo(
                            expected.stream().map(each -> each.replaceAll(" was .*", "")).toList());
            assertThat(eventsOf(responses, 1)).isEqualTo(expected);
            assertThat(eventsOf(responses, 2)).isEqualTo(expected);
            assertThat(
                            responses.stream()
                                    .flatMap(response ->
                                            response.getEventsList().stream()
                                                    .map(event ->
                                                            response.getWatchId()
                                                                    + "@"
                                                                    + event.getKv()
                                                                            .getModRevision())
                                                    .distinct()))
                    .doesNotHaveDuplicates();
        }
    }

    @Test
    void fragmentsARevisionOnRequestOrIfItExceedsTheMemory() {
        for (int i = 0; i < 7; i++) {
            write("k" + i, "v".repeat(600_000));
        }
        Client client = new Client(dispatcher(TINY));
        client.watch(all().setPrevKv(true).setFragment(true));
        client.watch(all().setPrevKv(true));
        client.watch(all());
        keySpace.kv().deleteRange(delete(prefix, prefix + "~").build());

        var responses = client.untilProgress();

        assertThat(
                        responses.stream()
                                .map(each ->
                                        each.getWatchId()
                                                + ":"
                                                + each.getEventsCount()
                                                + (each.getFragment() ? "+" : "")))
                .containsSequence("0:3+", "0:3+", "0:1")
                .containsSequence("1:3+", "1:3+", "1:1")
                .contains("2:7");
    }

    @Test
    void largeRevisionArrivesWholeWhileAnotherClientDoesNotReadIt() {
        for (int i = 0; i < 7; i++) {
            write("k" + i, "v".repeat(600_000));
        }
        EtcdWatchDispatcher dispatcher =
                dispatcher(new EtcdWatchLimits(100, 1_000, 5 << 20, Duration.ofHours(1)));
        List<Client> clients = Stream.generate(() -> new Client(dispatcher)).limit(4).toList();
        clients.getFirst().stallsAfterEvents = true;
        clients.forEach(client -> client.watch(all().setPrevKv(true)));

        keySpace.kv().deleteRange(delete(prefix, prefix + "~").build());

        assertThat(clients).allMatch(client -> client.next().getEventsCount() == 7);
    }

    @Test
    void largeRevisionWaitsWhileReadsFillTheMemoryForLargeRequests() {
        for (int i = 0; i < 3; i++) {
            write("k" + i, "v".repeat(300_000));
        }
        EtcdWatchDispatcher dispatcher = dispatcher(TINY);
        var historyReads = dispatcher.resources.metrics().historyReads();
        Client client = new Client(dispatcher);
        client.watch(all().setPrevKv(true));
        MemoryBudget large = EtcdMemory.LARGE_REQUESTS;

        try (var reads = large.newReservation("")) {
            reads.add(large.maxBytes() - large.usedBytes());
            keySpace.kv().deleteRange(delete(prefix, prefix + "~").build());

            await().until(() -> historyReads.count() > 10 || !client.responses.isEmpty());
            assertThat(client.responses).hasSize(0);
        }

        assertThat(client.next().getEventsCount()).isEqualTo(3);
    }

    @Test
    void eventCachesOfAllKeySpacesShareOneBudget() {
        EtcdWatchLimits limits = new EtcdWatchLimits(100, 50_000, 1 << 20, Duration.ofHours(1));
        List<Client> clients =
                Stream.generate(() -> new Client(dispatcher(limits))).limit(4).toList();
        clients.forEach(client -> client.watch(all()));

        for (int i = 0; i < 60; i++) {
            write("k" + i, "v".repeat(1_000));
        }
        clients.forEach(Client::untilProgress);

        MemoryBudget caches = limits.eventCaches();
        assertThat(caches.usedBytes()).isBetween(caches.maxBytes() / 2, caches.maxBytes());
        dispatchers.forEach(EtcdWatchDispatcher::close);
        dispatchers.clear();
        assertThat(caches.usedBytes()).isZero();
    }

    @Test
    void resetsOnlyTheStalledStreamsWhoseLargeRevisionsExceedTheMemory() {
        for (int i = 0; i < 3; i++) {
            write("k" + i, "v".repeat(300_000));
        }
        EtcdWatchDispatcher dispatcher = dispatcher(TINY, Duration.ofMillis(50), 10);
        List<Client> clients = Stream.generate(() -> new Client(dispatcher)).limit(3).toList();
        for (Client client : clients) {
            client.stallsAfterEvents = true;
            client.watch(all().setPrevKv(true));
        }

        keySpace.kv().deleteRange(delete(prefix, prefix + "~").build());

        assertThat(clients).allMatch(client -> client.next().getEventsCount() == 3);
        await().until(() -> clients.stream().filter(client -> client.ended.isDone()).count() >= 2);
        assertThat(dispatcher.resources.metrics().resets().count()).isEqualTo(2);
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 200})
    void resumingWatchersShareTheirReads(int streams) {
        long start = write("start", "");
        for (int i = 0; i < 200; i += 10) {
            writeAll(IntStream.range(i, i + 10));
        }
        keySpace.kv().deleteRange(delete(prefix, prefix + "~").build()); // spans several pages
        EtcdWatchDispatcher dispatcher =
                dispatcher(
                        new EtcdWatchLimits(2_000, 1_000, 1 << 20, Duration.ofHours(1)),
                        Duration.ofHours(1),
                        1_000);
        var reads = dispatcher.resources.metrics().historyReads();
        List<Client> clients =
                Stream.generate(() -> new Client(dispatcher)).limit(streams).toList();

        dispatcher.loop.execute(() -> {
            for (int i = 0; i < 200; i++) {
                clients.get(i % streams)
                        .stream
                        .onRequest(
                                create(
                                        WatchCreateRequest.newBuilder()
                                                .setKey(copyFromUtf8(prefix + keyOf(i)))
                                                .setStartRevision(start + i / 20)
                                                .setPrevKv(i % 2 == 0)));
            }
        });

        clients.forEach(Client::next);
        var responses = clients.stream().map(Client::untilProgress).toList();
        for (int i = 0; i < 200; i++) {
            assertThat(eventsOf(responses.get(i % streams), i / streams))
                    .containsExactly(
                            keyOf(i) + "=v", "-" + keyOf(i) + (i % 2 == 0 ? " was v" : ""));
        }
        assertThat(reads.count()).isLessThan(200);
    }

    @Test
    void watchersOfRandomRangesAndRevisionsReceiveExactlyTheirEvents() {
        long seed = TestSeed.get();
        Random random = new Random(seed);
        EtcdWatchDispatcher dispatcher =
                dispatcher(
                        new EtcdWatchLimits(
                                500 << random.nextInt(6),
                                1L << random.nextInt(10, 30),
                                1 << 20,
                                Duration.ofHours(1)));
        List<Client> clients = Stream.generate(() -> new Client(dispatcher)).limit(3).toList();
        long start = write("start", "") + 1;
        List<int[]> revisions = new ArrayList<>();
        record Watched(int first, int end, int skipped) {}
        List<Watched> watched = new ArrayList<>();
        for (int i = 0; i < 45; i++) {
            revisions.add(random.ints(random.nextInt(1, 128), 0, 900).distinct().toArray());
            writeAll(IntStream.of(revisions.getLast()));
            int first = random.nextInt(900);
            var next = new Watched(first, first + (1 << random.nextInt(7)), random.nextInt(i + 1));
            watched.add(next);
            clients.get(i % 3)
                    .stream
                    .onRequest(
                            create(
                                    WatchCreateRequest.newBuilder()
                                            .setKey(copyFromUtf8(prefix + keyOf(first)))
                                            .setRangeEnd(copyFromUtf8(prefix + keyOf(next.end)))
                                            .setStartRevision(start + next.skipped)));
            clients.get(random.nextInt(3)).setReady(random.nextBoolean());
        }

        clients.forEach(client -> client.setReady(true));
        var responses = clients.stream().map(Client::untilProgress).toList();
        for (int i = 0; i < watched.size(); i++) {
            Watched each = watched.get(i);
            assertThat(eventsOf(responses.get(i % 3), i / 3))
                    .isEqualTo(
                            revisions.stream()
                                    .skip(each.skipped)
                                    .flatMapToInt(IntStream::of)
                                    .filter(key -> key >= each.first && key < each.end)
                                    .mapToObj(key -> keyOf(key) + "=v")
                                    .toList());
        }
    }

    private static String keyOf(int number) {
        return "%03d".formatted(number);
    }

    private void writeAll(IntStream keys) {
        var txn = TxnRequest.newBuilder();
        keys.forEach(key -> txn.addSuccessBuilder().setRequestPut(put(prefix + keyOf(key), "v")));
        keySpace.kv().txn(txn.build());
    }

    @Test
    void startsAtTheCompactRevisionButNotBelowIt() {
        write("a", "1");
        long compacted = write("a", "2");
        write("a", "3");
        compact(compacted, false);
        Client client = new Client(dispatcher(TINY));

        client.watch(all().setStartRevision(compacted - 1));
        assertThat(client.next().getCompactRevision()).isEqualTo(compacted);
        client.watch(all().setStartRevision(compacted).setPrevKv(true));
        assertThat(eventsOf(client.untilProgress(), 1)).containsExactly("a=2", "a=3 was 2");
    }

    @Test
    void cancelsASlowWatcherThatACompactionOvertakes() {
        EtcdWatchDispatcher dispatcher = dispatcher(TINY);
        Client slow = new Client(dispatcher);
        Client fast = new Client(dispatcher);
        slow.watch(all());
        fast.watch(all());
        slow.setReady(false);
        write("a", "v".repeat(6_000)); // makes memory short, which ends the stream's burst
        slow.next();
        write("a", "v".repeat(2_000));
        long last = write("a", "");
        assertThat(eventsOf(fast.untilProgress(), 0)).hasSize(3);
        compact(last, true);

        slow.setReady(true);

        assertThat(slow.next().getCompactRevision()).isEqualTo(last);
    }

    @Test
    void resetsAStalledStreamWhoseMemoryOthersNeed() {
        EtcdWatchDispatcher dispatcher = dispatcher(TINY, Duration.ofMillis(50), 10);
        Client stalled = new Client(dispatcher);
        stalled.watch(all());
        stalled.setReady(false);
        long revision = write("a", "v".repeat(20_000));

        assertThat(stalled.ended.orTimeout(30, TimeUnit.SECONDS).join())
                .isEqualTo(Status.CANCELLED);
        Client other = new Client(dispatcher);
        other.watch(all().setStartRevision(revision));
        assertThat(other.next().getEventsCount()).isOne();
    }

    @Test
    void notifiesOnlyTheIdleWatchersThatAskForIt() {
        Client client =
                new Client(dispatcher(new EtcdWatchLimits(100, 100, 100, Duration.ofMillis(10))));
        client.watch(all());
        client.watch(all().setProgressNotify(true));
        long revision = keySpace.kv().put(put("other", "").build()).getHeader().getRevision();

        WatchResponse response;
        do {
            response = client.next();
            assertThat(response.getWatchId()).isOne();
        } while (response.getHeader().getRevision() != revision);
    }

    @Test
    void notifiesANewWatcherAtTheEndOfItsFirstInterval() {
        EtcdWatchDispatcher dispatcher = dispatcher(TINY);
        Client client = new Client(dispatcher);
        client.watch(all().setProgressNotify(true));

        dispatcher.loop.execute(client.stream::endInterval);

        assertThat(client.untilProgress())
                .extracting(WatchResponse::getWatchId)
                .containsExactly(0L, -1L);
    }

    @Test
    void limitsTheQueuedRequestsOfAllStreams() throws Exception {
        EtcdWatchDispatcher dispatcher = dispatcher(TINY);
        CompletableFuture<Boolean> resumed = new CompletableFuture<>();
        dispatcher.loop.execute(resumed::join);
        var server =
                Grpc.newServerBuilderForPort(0, InsecureServerCredentials.create())
                        .directExecutor()
                        .addService(
                                new EtcdWatchService(
                                        dispatcher,
                                        new MemoryBudget(
                                                HeapBudget.ETCD_WATCH_REQUESTS,
                                                dispatcher.resources.limits().maxUnsentBytes()
                                                        / 2)))
                        .build()
                        .start();
        var channel = TestKeySpace.connect(new HostAndPort("127.0.0.1", server.getPort()));
        try {
            var large = create(all().setKey(copyFromUtf8(prefix + "k".repeat(9_000))));
            var queued = WatchGrpc.newBlockingV2Stub(channel).watch();
            queued.write(large);
            var small = WatchGrpc.newBlockingV2Stub(channel).watch();
            small.write(create(all()));
            small.write(create(all()));
            var rejected = WatchGrpc.newBlockingV2Stub(channel).watch();
            rejected.write(large);
            // The connection delivers this call after the others.
            assertThatThrownBy(() -> KVGrpc.newBlockingStub(channel).put(put("k", "v").build()))
                    .hasMessageStartingWith("UNIMPLEMENTED");
            resumed.complete(true);

            assertThatThrownBy(() -> read(rejected)).hasMessageContaining("queued watch requests");
            assertThat(read(queued).getCreated()).isTrue();
            assertThat(read(small).getWatchId()).isZero();
            assertThat(read(small).getWatchId()).isOne();
        } finally {
            resumed.complete(true);
            channel.shutdownNow();
            server.shutdownNow();
        }
    }

    @Test
    void rejectsWatchersBeyondTheStoresLimit() {
        Client client = new Client(dispatcher(TINY, Duration.ofHours(1), 3));
        client.watch(all());
        client.watch(all());
        client.stream.onRequest(create(all().setKey(copyFromUtf8(prefix + "k".repeat(9_000)))));
        assertThat(client.next().getCancelReason()).contains("too many watches");

        client.stream.onRequest(
                WatchRequest.newBuilder()
                        .setCancelRequest(WatchCancelRequest.getDefaultInstance())
                        .build());
        assertThat(client.next().getCanceled()).isTrue();
        client.watch(all());
        client.watch(all());
    }

    @Test
    void requiresTheReadPermissionAtFirstAndForEachEvent(@TempDir Path other) {
        TestCertificates ca = new TestCertificates(other);
        var tls =
                ServerEnvironment.DEFAULT.withCredentials(
                        ca.node().serverCredentials(), ca.node().channelCredentials());
        ServerAddress anyPort = ServerAddress.of(new HostAndPort("127.0.0.1", 0));
        try (var cluster =
                        NodeServer.startAlone(
                                new NodeDirectory(other.resolve("data")),
                                anyPort,
                                StoreOptions.defaults()
                                        .withEnvironment(tls)
                                        .withStorage(new StorageOptions(8 << 20, 1 << 20, 1 << 20))
                                        .withInitialRegions(new InitialRegions(1, List.of())),
                                PdOptions.defaults().withEnvironment(tls),
                                _ -> {});
                var admin =
                        FlareDb.connect(
                                cluster.address().toString(),
                                FlareDbOptions.defaults()
                                        .withTimeout(Duration.ofMinutes(1))
                                        .withCredentials(ca.client("root").channelCredentials()))) {
            admin.auth().createRole("reader");
            admin.auth().grant("reader", Permission.READ, Bytes.utf8(prefix));
            admin.auth().createUser("alice", "reader");
            StoreNode node = cluster.store().node();
            var secured =
                    new KeySpaceClient(
                            node,
                            EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME),
                            EtcdRequestLimits.DEFAULT,
                            false);
            dispatchers.add(
                    new EtcdWatchDispatcher(
                            secured, node.watches().resources(), TINY, () -> false));
            Client alice = new Client(dispatchers.getLast(), CallerIdentity.user("alice"));
            String denied =
                    "rpc error: code = PermissionDenied desc = etcdserver: permission denied";

            alice.stream.onRequest(create(all().setRangeEnd(copyFromUtf8("z"))));
            assertThat(alice.next().getCancelReason()).isEqualTo(denied);
            alice.watch(all());
            admin.auth().revokeRole("alice", "reader");
            secured.execute(
                            KeySpaceRequest.newBuilder()
                                    .setPut(put(prefix + "a", "secret"))
                                    .build(),
                            KeySpaceClient.AS_NODE)
                    .join();

            assertThat(alice.next().getCancelReason()).isEqualTo(denied);
        }
    }

    @Test
    void watcherWhoseTokenEndsResumesBeforeItsUnsentEvents(@TempDir Path other) {
        try (TestKeySpace secured = new TestKeySpace(other)) {
            var anonymous = new TestCaller(secured.channel());
            anonymous.addUser("root");
            anonymous.enableAuth();
            String token = anonymous.logIn("root");
            TestCaller root = anonymous.withToken(token);
            StoreNode node = secured.cluster().store().node();
            var port =
                    new KeySpaceClient(
                            node,
                            EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME),
                            EtcdRequestLimits.DEFAULT,
                            false);
            var smallPages = new EtcdWatchLimits(100, 1 << 20, 1 << 20, Duration.ofHours(1));
            var dispatcher =
                    new EtcdWatchDispatcher(
                            port, node.watches().resources(), smallPages, () -> false);
            dispatchers.add(dispatcher);
            Client client =
                    new Client(
                            dispatcher,
                            CallerIdentity.ANONYMOUS.withTokenId(
                                    Objects.requireNonNull(Tokens.idOf(token))));
            client.watch(all());
            root.put("elsewhere");
            long compacted = root.put("elsewhere").getHeader().getRevision();
            client.untilProgress();
            root.kv().compact(CompactionRequest.newBuilder().setRevision(compacted).build());
            // The stream buffers the first event while the feed reads the other pages.
            var txn =
                    TxnRequest.newBuilder()
                            .addSuccess(
                                    RequestOp.newBuilder().setRequestPut(put(prefix + "a", "1")));
            for (int i = 0; i < 100; i++) {
                txn.addSuccess(
                        RequestOp.newBuilder().setRequestPut(put("other" + i, "v".repeat(100))));
            }
            var written = new CompletableFuture<Boolean>();
            client.beforeServing =
                    () -> {
                        if (dispatcher.feed.revision() > compacted) {
                            client.beforeServing = () -> {};
                            written.join();
                            root.changePassword("root", "new");
                            port.state(KeySpaceClient.AS_NODE).join(); // loads the new policy
                        }
                    };

            root.kv().txn(txn.build());
            written.complete(true);

            WatchResponse progress = client.next();
            assertThat(progress.getEventsList()).isEmpty();
            assertThat(progress.getHeader().getRevision()).isEqualTo(compacted);
            assertThat(client.ended.join().getCode()).isEqualTo(Status.Code.UNAVAILABLE);
        }
    }

    private EtcdWatchDispatcher dispatcher(EtcdWatchLimits limits) {
        return dispatcher(limits, Duration.ofHours(1), 100);
    }

    private EtcdWatchDispatcher dispatcher(
            EtcdWatchLimits limits, Duration stallTimeout, int maxWatches) {
        StoreServer store = keySpace.cluster().store();
        var shared =
                new WatchLimits(
                        1,
                        Duration.ofHours(1),
                        maxWatches,
                        10_000,
                        Duration.ofHours(1),
                        stallTimeout);
        dispatchers.add(
                new EtcdWatchDispatcher(
                        new KeySpaceClient(
                                store.node(),
                                EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME),
                                EtcdRequestLimits.DEFAULT,
                                false),
                        new WatchResources(
                                new WatchAdmission(
                                        store.options().environment().accessControl(), shared),
                                shared,
                                budget,
                                new WatchMetrics(
                                        meters.counter("events"),
                                        meters.counter("resyncs"),
                                        meters.counter("resets"),
                                        meters.counter("reads")),
                                TaskScheduler.SYSTEM),
                        limits,
                        () -> false));
        return dispatchers.getLast();
    }

    private long write(String key, String value) {
        return keySpace.kv().put(put(prefix + key, value).build()).getHeader().getRevision();
    }

    private static void compact(long revision, boolean physical) {
        keySpace.kv()
                .compact(
                        CompactionRequest.newBuilder()
                                .setRevision(revision)
                                .setPhysical(physical)
                                .build());
    }

    private WatchCreateRequest.Builder all() {
        return WatchCreateRequest.newBuilder()
                .setKey(copyFromUtf8(prefix))
                .setRangeEnd(copyFromUtf8(prefix + "~"));
    }

    private static WatchRequest create(WatchCreateRequest.Builder request) {
        return WatchRequest.newBuilder().setCreateRequest(request).build();
    }

    private static <R> R read(BlockingClientCall<?, R> call) throws Exception {
        return call.read(30, TimeUnit.SECONDS);
    }

    private List<String> eventsOf(List<WatchResponse> responses, long id) {
        return responses.stream()
                .filter(each -> each.getWatchId() == id)
                .flatMap(each -> describe(each).stream())
                .toList();
    }

    private List<String> describe(WatchResponse response) {
        return response.getEventsList().stream().map(this::describe).toList();
    }

    private String describe(Event event) {
        String key = event.getKv().getKey().toStringUtf8().substring(prefix.length());
        return (event.getType() == Event.EventType.DELETE
                        ? "-" + key
                        : key + "=" + event.getKv().getValue().toStringUtf8())
                + (event.hasPrevKv() ? " was " + event.getPrevKv().getValue().toStringUtf8() : "");
    }

    /** A transport whose flow control the test sets. */
    private static final class Client implements EtcdWatchSink {
        final BlockingQueue<WatchResponse> responses = new LinkedBlockingQueue<>();
        final CompletableFuture<Status> ended = new CompletableFuture<>();
        final EtcdWatchStream stream;
        volatile boolean stallsAfterEvents;
        volatile Runnable beforeServing = () -> {}; // runs on the dispatcher's loop
        private volatile boolean ready = true;

        Client(EtcdWatchDispatcher dispatcher) {
            this(dispatcher, CallerIdentity.NODE);
        }

        Client(EtcdWatchDispatcher dispatcher, CallerIdentity caller) {
            stream = dispatcher.open(caller, this);
        }

        void setReady(boolean value) {
            ready = value;
            stream.onReady();
        }

        void watch(WatchCreateRequest.Builder request) {
            stream.onRequest(create(request));
            assertThat(next())
                    .matches(response -> response.getCreated() && !response.getCanceled());
        }

        WatchResponse next() {
            await().pollDelay(Duration.ZERO)
                    .pollInterval(Duration.ofMillis(2))
                    .atMost(Duration.ofSeconds(30))
                    .until(() -> !responses.isEmpty());
            return responses.remove();
        }

        /** Requests the progress, and returns the responses up to and including it. */
        List<WatchResponse> untilProgress() {
            stream.onRequest(
                    WatchRequest.newBuilder()
                            .setProgressRequest(WatchProgressRequest.getDefaultInstance())
                            .build());
            List<WatchResponse> received = new ArrayList<>();
            do {
                received.add(responses.isEmpty() ? next() : responses.remove());
            } while (received.getLast().getWatchId() != -1);
            return received;
        }

        @Override
        public boolean isReady() {
            beforeServing.run();
            return ready;
        }

        @Override
        public void send(WatchResponse response) {
            if (stallsAfterEvents && response.getEventsCount() > 0) {
                ready = false;
            }
            responses.add(response);
        }

        @Override
        public void fail(Status status) {
            ended.complete(status);
        }

        @Override
        public void reset() {
            ended.complete(Status.CANCELLED);
        }
    }
}
