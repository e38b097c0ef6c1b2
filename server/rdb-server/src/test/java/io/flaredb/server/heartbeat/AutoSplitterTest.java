package io.flaredb.server.heartbeat;

import static io.flaredb.server.DirectCalls.resultOf;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.pd.RegionSettings;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.server.StoreNode;
import io.flaredb.server.TestStores;
import io.flaredb.server.region.RegionPeer;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class AutoSplitterTest {
    private static final RegionSettings SETTINGS =
            RegionSettings.newBuilder().setMaxSizeBytes(1_000).build();

    /** Each round measures all regions, so one round per failure would take quadratic time. */
    @Test
    void failedSplitContinuesWithTheNextRegionInTheSameRound(@TempDir Path dir) {
        try (TestStores stores = new TestStores(dir, 1)) {
            StoreNode node = stores.start(1);
            RegionPeer largest = stores.leader();
            for (String key : List.of("a", "b", "c", "d", "x", "y", "z")) {
                largest.propose(
                                new RaftCommand.Write(
                                        new Command.RawPut(
                                                Bytes.utf8(key), Bytes.of(new byte[1_000]))))
                        .join();
            }
            resultOf(node.rangeChanges().split(largest, Bytes.utf8("m"), false));
            List<RegionPeer> led = List.copyOf(node.regions());
            await().atMost(TestStores.DEADLINE)
                    .until(() -> led.stream().allMatch(RegionPeer::isLeader));
            TimeSource clock = new TimeSource(() -> 0, () -> 0);
            var sizes = new RegionSizeTracker(node.engine(), clock);
            sizes.refresh(
                    led.stream().map(RegionPeer::descriptor).toList(), SETTINGS.getMaxSizeBytes());
            var splitter =
                    new AutoSplitter(
                            node.engine().rangeEstimator(),
                            sizes,
                            node.rangeChanges(),
                            clock,
                            Thread::startVirtualThread);
            largest.group().close();

            assertThat(splitter.splitLargest(led, SETTINGS).join()).isTrue();

            assertThat(node.regions()).hasSize(3);
        }
    }
}
