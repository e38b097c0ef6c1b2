package io.flaredb.storage.raftlog;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;

/** An in-memory reference model of a {@link RegionLog}. */
final class ModelLog {
    private long first = 1;
    private long firstRetained = 1;
    private List<RaftLog.Entry> retained = List.of();
    private List<RaftLog.Entry> live = List.of();
    private HardState hardState = HardState.NONE;

    long first() {
        return first;
    }

    long last() {
        return first + live.size() - 1;
    }

    void save(HardState next) {
        hardState = next;
    }

    void append(List<RaftLog.Entry> entries) {
        live = new ArrayList<>(live);
        live.addAll(entries);
    }

    void truncatePrefix(long firstKept) {
        int dropped = (int) Math.min(firstKept - first, live.size());
        firstRetained = first;
        retained = live.subList(0, dropped);
        live = live.subList(dropped, live.size());
        first = firstKept;
    }

    void truncateSuffix(long lastKept) {
        live = live.subList(0, (int) (lastKept + 1 - first));
    }

    void reset(long next) {
        first = next;
        firstRetained = next;
        retained = List.of();
        live = List.of();
    }

    /** Asserts that the log has exactly this model's entries and hard state. */
    void assertMatches(RegionLog log) {
        assertThat(log.firstIndex()).isEqualTo(first);
        assertThat(log.lastIndex()).isEqualTo(last());
        assertThat(log.hardState()).isEqualTo(hardState);
        assertThat(log.hasRetainedEntries()).isEqualTo(!retained.isEmpty());
        assertContains(log, firstRetained, retained);
        assertContains(log, first, live);
        assertThat(log.read(firstRetained - 1)).isNull();
        assertThat(log.read(last() + 1)).isNull();
        List<Long> configurations = new ArrayList<>();
        for (int i = 0; i < live.size(); i++) {
            if (live.get(i).configuration()) {
                configurations.add(first + i);
            }
        }
        assertThat(log.configurations()).isEqualTo(configurations);
    }

    private static void assertContains(RegionLog log, long from, List<RaftLog.Entry> expected) {
        for (int i = 0; i < expected.size(); i++) {
            assertThat(log.read(from + i)).isEqualTo(expected.get(i).bytes());
        }
    }
}
