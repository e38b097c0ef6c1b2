package io.flaredb.server.watch;

import static io.flaredb.server.DirectCalls.resultOf;
import static io.flaredb.server.watch.WatchFixture.after;
import static io.flaredb.server.watch.WatchFixture.describe;
import static io.flaredb.server.watch.WatchFixture.put;
import static io.flaredb.server.watch.WatchFixture.range;
import static io.flaredb.server.watch.WatchFixture.region;
import static io.flaredb.server.watch.WatchFixture.watch;
import static io.flaredb.server.watch.WatchFixture.write;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.kv.RegionEvent;
import io.flaredb.proto.kv.WatchPosition;
import io.flaredb.proto.kv.WatchRegionResponse;
import io.flaredb.server.StoreNode;
import io.flaredb.server.TestStores;
import io.flaredb.server.region.RaftGroups;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests a watch whose region moves to a replica that has started from a snapshot. */
@Timeout(180)
class ReplicatedWatchTest {
    /** Scenario 15. */
    @Test
    void newLeaderServesPositionsFromBeforeAndAfterItsSnapshot(@TempDir Path dir) {
        try (TestStores stores = new TestStores(dir, 1)) {
            StoreNode first = stores.start(1);
            StoreNode second = stores.start(2);
            stores.leader();
            RecordingWatch live = watch(first, range(first, "", "")).buffering();
            WatchPosition beforeSnapshot = live.established();
            // Each compaction frees the entries that the previous one has covered.
            for (int i = 0; i < 3; i++) {
                write(first, put("a"));
                RaftGroups.compactLog(region(first));
            }
            List<RegionEvent> earlier = live.events(3);
            resultOf(first.confChanges().addPeer(region(first), 2));
            assertThat(region(second).metadata().snapshotInstallCount()).isPositive();

            write(first, put("b"), put("c"), new Command.CasDeleteRange(KeyRange.ALL));
            List<RegionEvent> events = live.events(5);
            resultOf(first.confChanges().transferLeader(region(first), 2));
            await().atMost(TestStores.DEADLINE).until(region(second)::isLeader);

            assertThat(
                            live.next(WatchRegionResponse::hasRegionError)
                                    .getRegionError()
                                    .hasNotLeader())
                    .isTrue();
            assertThat(live.ending()).isEqualTo("complete");
            RecordingWatch resumed =
                    watch(second, range(second, "", "").setPosition(after(events.getFirst())));
            resumed.buffering().established();
            assertThat(resumed.events(4)).isEqualTo(events.subList(1, 5));
            write(second, put("a"));
            assertThat(describe(resumed.events(1))).containsExactly("put a@4");
            RecordingWatch slow = watch(second, range(second, "", "").setPosition(beforeSnapshot));
            assertThat(slow.buffering().events(9))
                    .hasSize(9)
                    .containsSequence(earlier)
                    .containsSequence(events);
        }
    }

    /** A snapshot advances the applied index past entries that other replicas do not count. */
    @Test
    void positionAfterEntriesWithoutEffectIsValid(@TempDir Path dir) {
        try (TestStores stores = new TestStores(dir, 1)) {
            StoreNode node = stores.start(1);
            stores.leader();
            WatchPosition before = watch(node, range(node, "", "")).buffering().established();
            region(node).propose(new RaftCommand.ComputeHash(1)).join();

            var position = before.toBuilder().setLogIndex(before.getLogIndex() + 1);
            RecordingWatch resumed = watch(node, range(node, "", "").setPosition(position));
            resumed.buffering().established();
            write(node, put("a"));

            assertThat(describe(resumed.events(1))).containsExactly("put a@1");
        }
    }

    @Test
    void rangeChangeEndsAWatchAtAPositionBeforeTheChange(@TempDir Path dir) {
        try (TestStores stores = new TestStores(dir, 1)) {
            StoreNode node = stores.start(1);
            stores.leader();
            RecordingWatch old = watch(node, range(node, "", "")).buffering();
            WatchPosition before = old.established();

            RaftGroups.changeRange(region(node), "", "m");
            write(node, put("a"));
            RecordingWatch resumed =
                    watch(node, range(node, "", "m").setPosition(before)).buffering();

            WatchRegionResponse last = old.next(response -> !response.getPosition().equals(before));
            assertThat(last.getRegionError().hasEpochNotMatch()).as("%s", last).isTrue();
            assertThat(old.ending()).isEqualTo("complete");
            write(node, put("b"));
            assertThat(describe(resumed.events(2))).containsExactly("put a@1", "put b@1");
        }
    }
}
