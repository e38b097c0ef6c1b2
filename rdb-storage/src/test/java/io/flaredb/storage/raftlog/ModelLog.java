package io.flaredb.storage.raftlog;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;

/** What a region's log must hold, in lists, and the replica's term and vote. */
final class ModelLog {
    private long first = 1;
    private long firstCutOff = 1;
    private List<RaftLog.Entry> cutOff = List.of();
    private List<RaftLog.Entry> live = List.of();
    private HardState hardState = HardState.NONE;

    ModelLog copy() {
        ModelLog copy = new ModelLog();
        copy.first = first;
        copy.firstCutOff = firstCutOff;
        copy.cutOff = cutOff;
        copy.live = live;
        copy.hardState = hardState;
        return copy;
    }

    long first() {
        return first;
    }

    long last() {
        return first + live.size() - 1;
    }

    HardState hardState() {
        return hardState;
    }

    void save(HardState next) {
        hardState = next;
    }

    void append(List<RaftLog.Entry> entries) {
        live = new ArrayList<>(live);
        live.addAll(entries);
    }

    void cutPrefix(long firstKept) {
        int kept = (int) Math.min(firstKept - first, live.size());
        firstCutOff = first;
        cutOff = live.subList(0, kept);
        live = live.subList(kept, live.size());
        first = firstKept;
    }

    void cutSuffix(long lastKept) {
        live = live.subList(0, (int) (lastKept + 1 - first));
    }

    void reset(long next) {
        first = next;
        firstCutOff = next;
        cutOff = List.of();
        live = List.of();
    }

    void assertIs(SegmentedLog log, RegionLogIndex entries) {
        assertThat(entries.firstIndex()).isEqualTo(first);
        assertThat(entries.lastIndex()).isEqualTo(last());
        assertThat(entries.hardState()).isEqualTo(hardState);
        assertHolds(log, entries, firstCutOff, cutOff);
        assertHolds(log, entries, first, live);
        assertThat(log.read(entries, last() + 1)).isNull();
        List<Long> configurations = new ArrayList<>();
        for (int i = 0; i < live.size(); i++) {
            if (live.get(i).configuration()) {
                configurations.add(first + i);
            }
        }
        assertThat(entries.configurations()).isEqualTo(configurations);
    }

    private static void assertHolds(
            SegmentedLog log, RegionLogIndex entries, long from, List<RaftLog.Entry> expected) {
        for (int i = 0; i < expected.size(); i++) {
            assertThat(log.read(entries, from + i)).isEqualTo(expected.get(i).bytes());
        }
    }
}
