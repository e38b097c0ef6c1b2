package io.flaredb.server.watch;

import static io.flaredb.server.watch.WatchFixture.after;
import static io.flaredb.server.watch.WatchFixture.describe;
import static io.flaredb.server.watch.WatchFixture.put;
import static io.flaredb.server.watch.WatchFixture.range;
import static io.flaredb.server.watch.WatchFixture.region;
import static io.flaredb.server.watch.WatchFixture.write;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.MergeSource;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.auth.Permission;
import io.flaredb.proto.kv.RegionEvent;
import io.flaredb.proto.kv.WatchEventType;
import io.flaredb.proto.kv.WatchPosition;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.flaredb.proto.kv.WatchRegionResponse;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.server.FakeClusterClient;
import io.flaredb.server.FakePdClient;
import io.flaredb.server.StoreNode;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.engine.RangeScan;
import io.flaredb.testlog.TestSeed;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the watches of a store that has the only replica of its region. */
@Timeout(120)
@SuppressWarnings("NullAway.Init")
class WatchHandlerTest {
    private static final Duration SHORT = Duration.ofMillis(20);
    private static final Duration NEVER = Duration.ofHours(1);
    private static final WatchLimits LIMITS =
            new WatchLimits(64 << 20, NEVER, 100, 64 << 20, NEVER, NEVER);

    private final FakePdClient pd = FakePdClient.ofRange(ByteString.EMPTY, bytes("z"));
    private final SimpleMeterRegistry meters = new SimpleMeterRegistry();
    private final AccessControl access = AccessControl.enabled(Set.of(), System::currentTimeMillis);
    private final List<RecordingWatch> opened = new ArrayList<>();
    private final AtomicLong clockOffsetMillis = new AtomicLong();
    @TempDir Path dir;
    private StoreNode node;

    private void start(WatchLimits limits) {
        startWithoutFeature(limits);
    }

    private void startWithoutFeature(WatchLimits limits) {
        TimeSource clock =
                new TimeSource(
                        () -> System.currentTimeMillis() + clockOffsetMillis.get(),
                        System::nanoTime);
        StoreOptions options =
                StoreOptions.defaults()
                        .withStorage(new StorageOptions(8 << 20, 1 << 20, 8 << 20))
                        .withWatchLimits(limits)
                        .withEnvironment(
                                ServerEnvironment.DEFAULT
                                        .withMeterRegistry(meters)
                                        .withClock(clock)
                                        .withAccessControl(access));
        node = StoreNode.open(dir, options, _ -> {});
        node.join(pd, FakeClusterClient.of(node), "");
        node.start();
        assertThat(node.awaitLeaders(Duration.ofSeconds(30))).isTrue();
    }

    @AfterEach
    void stop() {
        opened.forEach(RecordingWatch::close); // a shutdown would wait for them
        node.close();
    }

    private static ByteString bytes(String text) {
        return ByteString.copyFromUtf8(text);
    }

    private WatchRegionRequest.Builder all() {
        return range(node, "", "z");
    }

    private RecordingWatch watch(WatchRegionRequest.Builder request) {
        return watch(request, CallerIdentity.EMBEDDED);
    }

    private RecordingWatch watch(WatchRegionRequest.Builder request, CallerIdentity caller) {
        opened.add(new RecordingWatch(node, request, caller));
        return opened.getLast();
    }

    private RecordingWatch established(WatchRegionRequest.Builder request) {
        RecordingWatch watch = watch(request);
        watch.established();
        return watch;
    }

    private double gauge(String name) {
        return meters.get("flaredb.watch." + name).gauge().value();
    }

    private static Command deleteRange(String prefix) {
        return new Command.CasDeleteRange(KeyRange.startingWith(Bytes.utf8(prefix)));
    }

    @Test
    void reportsLaterPutsDeletesAndExpiriesOfItsRangeInOrder() {
        start(LIMITS);
        write(node, put("b0"));
        RecordingWatch watch = established(range(node, "b", "c"));

        write(node, put("a"), put("b1"), put("c"), put("b1"));
        write(node, new Command.RawPut(Bytes.utf8("b9"), Bytes.EMPTY));
        write(node, new Command.CompareAndDelete(Bytes.utf8("b0"), 1), put("b2"), deleteRange("b"));
        write(node, new Command.CasPut(Bytes.utf8("b3"), Bytes.EMPTY, new ExpiryChange.After(1)));
        RaftCommand expire = new RaftCommand.Expire(List.of(Bytes.utf8("b3")));
        await().until(() -> {
            region(node).propose(expire).join();
            return node.engine().getVersioned(Bytes.utf8("b3")) == null;
        });

        assertThat(describe(watch.events(8)))
                .containsExactly(
                        "put b1@1",
                        "put b1@2",
                        "delete b0@1",
                        "put b2@2",
                        "delete b1@2",
                        "delete b2@2",
                        "put b3@3",
                        "expire b3@3");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void resumingWatchersShareTheirReadsAlthoughOneStalls(boolean restarts) {
        start(LIMITS);
        WatchPosition position;
        try (RecordingWatch first = watch(all())) {
            position = first.established();
        }
        write(
                node,
                IntStream.range(0, 3_000).mapToObj(i -> put("busy" + i)).toArray(Command[]::new));
        write(node, IntStream.range(10, 50).mapToObj(i -> put("q" + i)).toArray(Command[]::new));
        if (restarts) {
            node.close();
            start(LIMITS);
        }
        established(all().setPosition(position)); // reads no further
        List<RecordingWatch> quiet =
                IntStream.range(10, 50)
                        .mapToObj(i ->
                                watch(range(node, "q" + i, "q" + (i + 1)).setPosition(position)))
                        .toList();
        await().until(() -> quiet.stream().allMatch(each -> each.unreadCount() == 1));
        watch(all()).onDispatcher(() -> quiet.forEach(RecordingWatch::buffering));

        for (int i = 0; i < quiet.size(); i++) {
            assertThat(describe(quiet.get(i).events(1))).containsExactly("put q" + (10 + i) + "@1");
        }
        assertThat(meters.get("flaredb.watch.history.reads").counter().count()).isBetween(1.0, 5.0);
    }

    /** Scenario 14; see kragniz/python-etcd3#729. */
    @Test
    void resumingAfterAnyEventOfAnEntryDeliversExactlyTheRest() {
        start(LIMITS);
        RecordingWatch first = established(all());
        write(node, put("a"), put("b"), put("a"), deleteRange("a"));
        write(node, put("c"));
        List<RegionEvent> events = first.events(5);

        for (int seen = 1; seen < events.size(); seen++) {
            RecordingWatch resumed = established(all().setPosition(after(events.get(seen - 1))));
            assertThat(resumed.events(5 - seen)).isEqualTo(events.subList(seen, 5));
        }
    }

    /** Scenario 14; see etcd-io/etcd#15220. */
    @Test
    void progressNeverOvertakesEvents() {
        start(new WatchLimits(64 << 20, NEVER, 100, 64 << 20, Duration.ofMillis(1), NEVER));
        RecordingWatch watch = established(range(node, "a", "b"));
        int writes = 60;
        for (int i = 0; i < writes; i++) {
            write(node, put("a", 50_000), put("other"));
        }

        int seen = 0;
        while (seen < writes) {
            WatchRegionResponse response = watch.next();
            seen += response.getEventsCount();
            if (seen < writes) {
                try (RecordingWatch resumed =
                        established(range(node, "a", "b").setPosition(response.getPosition()))) {
                    assertThat(resumed.events(1).getFirst().getVersion()).isEqualTo(seen + 1);
                }
            }
        }
    }

    @Test
    void idleWatcherOutlastsTheHistoryAndReceivesProgress() {
        start(new WatchLimits(64 << 10, NEVER, 100, 64 << 20, SHORT, NEVER));
        RecordingWatch watch = established(range(node, "a", "b"));
        for (int i = 0; i < 20; i++) {
            write(node, put("other", 10_000));
            long applied = node.engine().appliedIndex(region(node).id());
            if (i % 4 == 0) {
                watch.next(response -> response.getPosition().getLogIndex() > applied);
            }
        }

        write(node, put("a"));

        assertThat(describe(watch.events(1))).containsExactly("put a@1");
    }

    @Test
    void infrequentProgressArrivesAtATenthOfTheRate() {
        start(new WatchLimits(64 << 10, NEVER, 100, 64 << 20, SHORT, NEVER));
        long startNanos = System.nanoTime();
        RecordingWatch watch = established(range(node, "a", "b").setInfrequentProgress(true));

        for (int i = 0; i < 5; i++) {
            watch.next();
        }

        // A slow machine only makes this longer.
        assertThat(Duration.ofNanos(System.nanoTime() - startNanos))
                .isGreaterThan(SHORT.multipliedBy(5 * 8));
    }

    /** Scenario 15. */
    @Test
    void slowWatcherCostsBoundedMemoryDelaysNoOtherAndLearnsOfItsGap() {
        start(LIMITS.withHistoryBytes(256 << 10));
        RecordingWatch slow = established(all());
        RecordingWatch fast = established(all());

        for (int version = 1; version <= 100; version++) {
            write(node, put("a", 20_000));
            assertThat(describe(fast.events(1))).containsExactly("put a@" + version);
        }

        await().until(() -> gauge("history.bytes") <= 256 << 10);
        assertThat(gauge("cache.bytes")).isBetween(200_000.0, 256.0 * 1024);
        assertThat(slow.unreadCount()).isEqualTo(1);
        assertThat(describe(slow.next().getEventsList())).containsExactly("put a@1");
        assertThat(slow.next().getHistoryLost()).isTrue();
        assertThat(slow.ending()).isEqualTo("complete");
    }

    @Test
    void stalledStreamsAreResetWhenMemoryIsShortAndLargeEventsStillArrive() {
        start(new WatchLimits(64 << 20, NEVER, 100, 1 << 20, NEVER, SHORT));
        List<RecordingWatch> stalled =
                IntStream.range(0, 4).mapToObj(_ -> established(all())).toList();
        RecordingWatch reading = established(all()).buffering();

        write(node, put("a", 600_000));

        assertThat(describe(reading.events(1))).containsExactly("put a@1");
        assertThat(stalled).map(RecordingWatch::ending).containsOnly("reset");
        await().until(() -> gauge("unsent.bytes") == 0 && gauge("streams") == 1);
    }

    @Test
    void smallEventsDoNotWaitForExhaustedMemory() {
        start(new WatchLimits(64 << 20, NEVER, 100, 1 << 20, NEVER, NEVER));
        List<RecordingWatch> stalled =
                IntStream.range(0, 6).mapToObj(_ -> established(range(node, "a", "b"))).toList();
        RecordingWatch reading = established(range(node, "b", "c"));

        write(node, put("a", 600_000));
        write(node, put("b"));

        assertThat(describe(reading.events(1))).containsExactly("put b@1");
        assertThat(stalled.stream().mapToInt(RecordingWatch::unreadCount).sum()).isEqualTo(2);
        stalled.forEach(RecordingWatch::buffering);
        stalled.forEach(each -> assertThat(describe(each.events(1))).containsExactly("put a@1"));
    }

    @Test
    void initialStateOfAnEmptyRangeCompletes() {
        start(LIMITS);
        RecordingWatch watch = watch(all().setInitialState(true));

        assertThat(watch.established().hasScanKey()).isTrue();
        assertThat(watch.next().getPosition().hasScanKey()).isFalse();
    }

    @Test
    void initialStateCompletesAlthoughChangesNeverPause() {
        start(LIMITS);
        write(node, put("a", 200_000), put("b", 200_000), put("c", 200_000));
        RecordingWatch watch = established(all().setInitialState(true));

        boolean complete = false;
        for (int responses = 0; responses < 200 && !complete; responses++) {
            while (watch.unreadCount() == 0) {
                write(node, put("a"));
            }
            write(node, put("a"));
            complete = !watch.next().getPosition().hasScanKey();
        }

        assertThat(complete).isTrue();
    }

    @Test
    void tenThousandWatchersReceiveOnlyTheirOwnKeys() {
        start(LIMITS.withMaxWatches(10_000));
        List<RecordingWatch> watches =
                IntStream.range(0, 10_000)
                        .mapToObj(i -> watch(range(node, "k" + i, "k" + i + "\0")))
                        .toList();
        watches.forEach(RecordingWatch::established);

        write(node, put("k77"), put("k9999"));

        assertThat(describe(watches.get(77).events(1))).containsExactly("put k77@1");
        assertThat(describe(watches.get(9_999).events(1))).containsExactly("put k9999@1");
        assertThat(watches).allMatch(each -> each.unreadCount() == 0);
    }

    /** The client reconnects at random events, also in the middle of a page or an entry. */
    @Test
    void initialStateAndConcurrentChangesFormOneHistoryAcrossReconnects() {
        long seed = TestSeed.get();
        start(LIMITS);
        write(
                node,
                IntStream.range(0, 400).mapToObj(i -> put("k" + i, 8_000)).toArray(Command[]::new));
        AtomicBoolean synced = new AtomicBoolean();
        CompletableFuture<Void> writer =
                CompletableFuture.runAsync(
                        () -> writeRandomly(new Random(seed), synced), Thread.ofVirtual()::start);
        Random random = new Random(~seed);
        Map<String, Long> state = new TreeMap<>();

        RecordingWatch watch = watch(all().setInitialState(true));
        WatchPosition position = watch.established();
        try {
            while (!state.containsKey("end")) {
                WatchRegionResponse response = watch.next();
                assertThat(response.hasPosition()).isTrue();
                int count = response.getEventsCount();
                boolean reconnects = count > 0 && random.nextInt(3) == 0;
                for (RegionEvent event :
                        response.getEventsList()
                                .subList(0, reconnects ? 1 + random.nextInt(count) : count)) {
                    applyChecked(event, state);
                    position = advance(position, event);
                }
                if (reconnects) {
                    watch.close();
                    watch = watch(all().setPosition(position));
                    position = watch.established();
                } else {
                    position = response.getPosition();
                }
                synced.set(!position.hasScanKey());
            }
        } finally {
            synced.set(true);
            writer.join();
        }

        Map<String, Long> stored = new TreeMap<>();
        node.engine()
                .scanVersioned(new RangeScan(KeyRange.ALL, 1_000, Long.MAX_VALUE))
                .entries()
                .forEach(entry -> stored.put(entry.key().utf8(), entry.version()));
        assertThat(state).isEqualTo(stored);
    }

    private void writeRandomly(Random random, AtomicBoolean synced) {
        while (!synced.get()) {
            write(
                    node,
                    random.ints(20, 0, 400)
                            .mapToObj(i -> i % 37 == 36 ? deleteRange("k" + i) : put("k" + i, 100))
                            .toArray(Command[]::new));
        }
        write(node, put("end"));
    }

    /** Checks that an event is the direct successor of the key's known state. */
    private static void applyChecked(RegionEvent event, Map<String, Long> state) {
        String key = event.getKey().toStringUtf8();
        if (event.getType() == WatchEventType.WATCH_EVENT_TYPE_DELETE) {
            assertThat(state.remove(key)).as(key).isEqualTo(event.getVersion());
            return;
        }
        Long previous = state.put(key, event.getVersion());
        if (previous != null) {
            assertThat(event.getInitial()).as(key).isFalse();
            assertThat(event.getVersion()).as(key).isEqualTo(previous + 1);
        }
    }

    private static WatchPosition advance(WatchPosition position, RegionEvent event) {
        WatchPosition.Builder next =
                position.toBuilder()
                        .setLogIndex(event.getLogIndex())
                        .setOrdinal(event.getOrdinal());
        if (event.getInitial()) {
            next.setScanKey(event.getKey().concat(bytes("\0")));
        }
        return next.build();
    }

    @Test
    void largeRangeDeletionIsAGapOnlyForOverlappingWatchers() {
        start(LIMITS);
        for (int entry = 0; entry < 11; entry++) {
            String prefix = "b" + entry + "/";
            write(
                    node,
                    IntStream.range(0, 1_000)
                            .mapToObj(i -> put(prefix + i))
                            .toArray(Command[]::new));
        }
        RecordingWatch overlapping = established(all());
        RecordingWatch other = established(range(node, "a", "b"));

        write(node, put("a"), deleteRange("b"), put("a"));

        assertThat(describe(other.events(2))).containsExactly("put a@1", "put a@2");
        assertThat(describe(overlapping.next().getEventsList())).containsExactly("put a@1");
        assertThat(overlapping.next().getHistoryLost()).isTrue();
    }

    @Test
    void positionFromTheFutureOrFromBeforeARecoveryIsAGap() {
        start(LIMITS);
        RecordingWatch live = watch(all());
        WatchPosition position = live.established();
        long logEnd = node.engine().raftLogs().log(region(node).id()).lastIndex() + 1;
        for (long index : new long[] {0, logEnd + 1, -1}) {
            var request = all().setPosition(position.toBuilder().setLogIndex(index));
            assertThat(watch(request).next().getHistoryLost()).isTrue();
        }

        region(node).propose(new RaftCommand.RaiseVersionBase(1_000)).join();

        assertThat(live.next().getHistoryLost()).isTrue();
        WatchPosition current = watch(all()).established();
        var oldBase = all().setPosition(current.toBuilder().setVersionBase(0));
        assertThat(watch(oldBase).next().getHistoryLost()).isTrue();
    }

    /** Scenario 15. */
    @Test
    void restartContinuesACurrentWatcherAndAnOlderPosition() {
        start(LIMITS);
        RecordingWatch watch = watch(all()).buffering();
        WatchPosition old = watch.established();
        write(node, put("a"), put("other"));

        node.close();
        List<WatchRegionResponse> last = new ArrayList<>();
        watch.next(response -> last.add(response) && response.hasRegionError());
        start(LIMITS);
        write(node, put("a"));

        assertThat(describe(last.getFirst().getEventsList())).startsWith("put a@1");
        RecordingWatch resumed =
                established(all().setPosition(last.get(last.size() - 2).getPosition()));
        assertThat(describe(resumed.events(1))).containsExactly("put a@2");
        assertThat(describe(established(all().setPosition(old)).events(3)))
                .containsExactly("put a@1", "put other@1", "put a@2");
    }

    @Test
    void slowWatcherAndStoredPositionOutlastTheCache() {
        start(LIMITS);
        RecordingWatch slow = watch(range(node, "a", "b"));
        WatchPosition stored = slow.established();
        List<String> expected = new ArrayList<>();
        for (int version = 1; version <= 40; version++) {
            write(node, put("a"), put("other", 1 << 20));
            expected.add("put a@" + version);
        }

        assertThat(gauge("cache.bytes")).isLessThanOrEqualTo(32 << 20);
        assertThat(describe(slow.events(40))).isEqualTo(expected);
        RecordingWatch resumed = established(range(node, "a", "b").setPosition(stored));
        assertThat(describe(resumed.events(40))).isEqualTo(expected);
    }

    @Test
    void watcherContinuesAfterChangesLeftTheCacheBeforeTheirDispatch() {
        start(LIMITS);
        RecordingWatch watch = established(range(node, "a", "b"));
        region(node).history().setListener(() -> {});
        write(node, put("a"));
        region(node).history().restartAt(node.engine().applyState(region(node).id()));

        established(all()); // dispatches

        assertThat(describe(watch.events(1))).containsExactly("put a@1");
    }

    @Test
    void changesExpireByAgeButThePositionOfAnIdleRangeDoesNot() {
        start(LIMITS);
        WatchPosition old = watch(range(node, "x", "y")).established();
        write(node, put("a"));
        clockOffsetMillis.set(Duration.ofMinutes(30).toMillis());
        double oneChange = gauge("history.bytes");
        write(node, put("b"));

        clockOffsetMillis.set(Duration.ofMinutes(70).toMillis());
        await().until(() -> gauge("history.bytes") == oneChange);
        node.close();
        start(LIMITS);

        assertThat(watch(all().setPosition(old)).next().getHistoryLost()).isTrue();
        assertThat(describe(established(range(node, "b", "c").setPosition(old)).events(1)))
                .containsExactly("put b@1");
    }

    @Test
    void regionThatWasNeverWatchedStoresNoHistory() {
        start(LIMITS);
        write(node, put("a"));

        long entries = node.engine().history().read(KeyRange.ALL, false, Stream::count);
        assertThat(entries).isZero();
    }

    @Test
    void firstWatchOfARegionReportsWhyTheRegionCouldNotBeMarked() {
        start(LIMITS);
        RegionPeer region = region(node);
        var hold = region.proposer().barrier().newHold();
        hold.pauseWrites();
        RecordingWatch watch = watch(all());
        RaftCommand freeze =
                new RaftCommand.Merge(
                        RaftCommand.Merge.Step.FREEZE,
                        new MergeSource(region.id(), region.epochVersion(), 0));

        region.group().propose(RaftCommandCodec.encode(freeze), freeze).join();
        hold.end();

        assertThat(watch.next().getRegionError().getServerIsBusy().getMessage())
                .endsWith("is being merged [range_change]");
    }

    @Test
    void markWithAnUnknownOutcomeRedirectsTheWatchBeforeTheStepDownIsPublished() {
        start(LIMITS);
        var unknown = new RaftOutcomeUnknownException("the leader has stepped down");

        assertThat(WatchHandler.rejectionOfMark(region(node), unknown))
                .isInstanceOfSatisfying(
                        RegionException.class, e -> assertThat(e.error().hasNotLeader()).isTrue());
    }

    @Test
    void invalidRequestsChangeNothing() {
        startWithoutFeature(LIMITS);

        assertThat(watch(range(node, "b", "a")).ending())
                .startsWith("INVALID_ARGUMENT: the range from");
        assertThat(watch(range(node, "a".repeat(5_000), "b")).ending())
                .isEqualTo("INVALID_ARGUMENT: start_key is 5000 bytes; the maximum is 4097");
        assertThat(watch(range(node, "a", "")).next().getRegionError().hasKeyNotInRegion())
                .isTrue();
        assertThat(node.engine().applyState(region(node).id()).isWatched()).isFalse();
        assertThat(gauge("streams")).isZero();
    }

    @Test
    void limitsTheWatchesOfEachUserAndOfTheStore() {
        start(LIMITS.withMaxWatches(4));
        access.update(policy(1, "a"));
        List<RecordingWatch> open = List.of(watchAs("alice"), watchAs("alice"));

        assertThat(watchAs("alice").ending())
                .startsWith("FAILED_PRECONDITION: too many watches: user alice has 2");
        watchAs("bob").established();
        established(all());
        assertThat(watchAs("bob").ending())
                .startsWith("FAILED_PRECONDITION: too many watches: the store has 4");

        open.getFirst().close();
        await().until(() -> gauge("streams") == 3);
        watchAs("alice").established();
    }

    @Test
    void countsAWatchWithLongKeysAsSeveral() {
        start(LIMITS);
        RecordingWatch watch = established(range(node, "a".repeat(4_096), "b"));
        assertThat(gauge("streams")).isEqualTo(9);

        watch.close();
        await().until(() -> gauge("streams") == 0);
    }

    @Test
    void sendsNoEventAfterThePermissionIsRevoked() {
        start(LIMITS);
        access.update(policy(1, "a"));
        RecordingWatch watch = watchAs("alice");
        watch.established();

        access.update(policy(2, "a/narrower"));
        write(node, put("a"));

        assertThat(watch.ending()).startsWith("PERMISSION_DENIED").contains("read permission");
        assertThat(watch.unreadCount()).isZero();
        assertThat(watchAs("alice").ending()).startsWith("PERMISSION_DENIED");
        assertThat(watchAs("mallory").ending()).startsWith("UNAUTHENTICATED");
    }

    private RecordingWatch watchAs(String user) {
        WatchRegionRequest.Builder request = range(node, "a", "b");
        request.getContextBuilder().setOnBehalfOf(user);
        return watch(request, CallerIdentity.NODE);
    }

    private static AccessPolicy policy(long revision, String readablePrefix) {
        AccessPolicy.Builder policy = AccessPolicy.newBuilder().setRevision(revision);
        policy.addRolesBuilder()
                .setName("reader")
                .addGrantsBuilder()
                .setPrefix(bytes(readablePrefix))
                .setPermission(Permission.PERMISSION_READ);
        policy.addUsersBuilder().setName("alice").addRoles("reader");
        policy.addUsersBuilder().setName("bob").addRoles("reader");
        return policy.build();
    }
}
