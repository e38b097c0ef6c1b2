package io.flaredb.storage.raftlog;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.RegionId;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;

/** Tests the contract of {@link RaftLog}. */
class RaftLogTest extends EngineFixture {
    private static RaftLog.Entry entry(String text) {
        return new RaftLog.Entry(text.getBytes(UTF_8), false);
    }

    private static RaftLog.Entry configuration(String text) {
        return new RaftLog.Entry(text.getBytes(UTF_8), true);
    }

    private RaftLog log() {
        return engine.raftLogs().log(REGION);
    }

    private RaftLog reopened() {
        reopen();
        return log();
    }

    private static void assertEntry(RaftLog log, long index, String text) {
        assertThat(log.read(index)).isEqualTo(text.getBytes(UTF_8));
    }

    @Test
    void startsEmpty() {
        assertThat(log().firstIndex()).isEqualTo(1);
        assertThat(log().lastIndex()).isZero();
        assertThat(log().read(1)).isNull();
        assertThat(log().hardState()).isEqualTo(HardState.NONE);
        assertThat(log().snapshot()).isNull();
    }

    @Test
    void persistsAppendedEntries() {
        log().append(1, List.of(entry("a"), configuration("b")));
        log().append(3, List.of(entry("c")));
        RaftLog log = reopened();
        assertThat(log.firstIndex()).isEqualTo(1);
        assertThat(log.lastIndex()).isEqualTo(3);
        assertEntry(log, 1, "a");
        assertEntry(log, 3, "c");
        assertThat(log.configurations()).containsExactly(2L);
    }

    @Test
    void rejectsNonContiguousAppend() {
        assertThatThrownBy(() -> log().append(2, List.of(entry("a"))))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining(
                        "cannot append at index 2: the Raft log of region 7 ends at index 0");
    }

    @Test
    void truncatesPrefix() {
        log().append(1, List.of(configuration("a"), entry("b"), configuration("c")));
        log().truncatePrefix(3);
        assertContainsOnlyThirdEntry(log());
        assertContainsOnlyThirdEntry(reopened());
    }

    private static void assertContainsOnlyThirdEntry(RaftLog log) {
        assertThat(log.firstIndex()).isEqualTo(3);
        assertThat(log.lastIndex()).isEqualTo(3);
        assertEntry(log, 3, "c");
        assertThat(log.configurations()).containsExactly(3L);
    }

    @Test
    void retainsTruncatedEntriesUntilNextTruncation() {
        log().append(1, List.of(entry("a"), entry("b"), entry("c")));
        log().truncatePrefix(3);
        assertEntry(log(), 2, "b");
        assertEntry(reopened(), 2, "b");

        log().append(4, List.of(entry("d")));
        log().truncatePrefix(4);
        assertThat(log().read(2)).isNull();
        assertEntry(log(), 3, "c");
    }

    @Test
    void deletesRetainedEntriesWhenTruncatedAtSameIndex() {
        log().append(1, List.of(entry("a"), entry("b"), entry("c")));
        log().truncatePrefix(3);
        log().truncatePrefix(3);
        assertThat(log().read(2)).isNull();
        assertEntry(log(), 3, "c");
        assertThat(reopened().read(2)).isNull();
        assertEntry(log(), 3, "c");
    }

    @Test
    void appendsAfterTruncatingPastLastIndex() {
        log().append(1, List.of(entry("a")));
        log().truncatePrefix(100);
        RaftLog log = reopened();
        assertThat(log.firstIndex()).isEqualTo(100);
        assertThat(log.lastIndex()).isEqualTo(99);
        log.append(100, List.of(entry("z")));
        assertEntry(log, 100, "z");
    }

    @Test
    void replacesTruncatedSuffix() {
        log().append(1, List.of(entry("a"), configuration("b"), entry("c")));
        log().truncateSuffix(1);
        log().append(2, List.of(entry("B")));
        assertSecondIsReplaced(log());
        assertSecondIsReplaced(reopened());
    }

    private static void assertSecondIsReplaced(RaftLog log) {
        assertThat(log.lastIndex()).isEqualTo(2);
        assertEntry(log, 1, "a");
        assertEntry(log, 2, "B");
        assertThat(log.read(3)).isNull();
        assertThat(log.configurations()).isEmpty();
    }

    @Test
    void resetsToAnyIndex() {
        log().append(1, List.of(entry("a"), configuration("b")));
        log().reset(51);
        RaftLog log = reopened();
        assertThat(log.firstIndex()).isEqualTo(51);
        assertThat(log.lastIndex()).isEqualTo(50);
        assertThat(log.configurations()).isEmpty();
        log.append(51, List.of(entry("c")));
        assertEntry(log, 51, "c");
    }

    @Test
    void doesNotAffectAdjacentRegions() {
        RaftLog below = engine.raftLogs().log(new RegionId(REGION.value() - 1));
        RaftLog above = engine.raftLogs().log(new RegionId(REGION.value() + 1));
        below.append(1, List.of(entry("below")));
        above.append(1, List.of(entry("above")));
        log().append(1, List.of(entry("a"), entry("b")));
        log().truncatePrefix(2);
        log().truncateSuffix(1);
        log().reset(1);
        assertEntry(below, 1, "below");
        assertEntry(above, 1, "above");
        assertThat(below.lastIndex()).isEqualTo(1);
        assertThat(log().lastIndex()).isZero();
    }

    @Test
    void persistsHardStateAndSnapshotMetadata() {
        log().save(new HardState(7, "1-2:0"));
        log().saveSnapshot(new byte[] {1, 2});
        assertThat(reopened().hardState()).isEqualTo(new HardState(7, "1-2:0"));
        assertThat(log().snapshot()).containsExactly(1, 2);
        log().save(new HardState(8, ""));
        assertThat(reopened().hardState()).isEqualTo(new HardState(8, ""));
    }

    @Test
    void persistsConcurrentAppendsOfManyRegions() throws Exception {
        int groups = 8;
        int entries = 50;
        try (ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
            List<Future<?>> done = new ArrayList<>();
            for (int group = 1; group <= groups; group++) {
                RaftLog log = engine.raftLogs().log(new RegionId(group));
                done.add(
                        threads.submit(() -> {
                            for (int i = 1; i <= entries; i++) {
                                log.append(i, List.of(entry("e" + i)));
                            }
                        }));
            }
            for (Future<?> each : done) {
                each.get();
            }
        }
        reopen();
        for (int group = 1; group <= groups; group++) {
            RaftLog log = engine.raftLogs().log(new RegionId(group));
            assertThat(log.lastIndex()).isEqualTo(entries);
            assertEntry(log, entries, "e" + entries);
        }
    }

    @Test
    void rejectsAppendAfterClose() {
        RaftLog log = log();
        engine.close();
        assertThatThrownBy(() -> log.append(1, List.of(entry("a"))))
                .isInstanceOf(IllegalStateException.class);
    }
}
