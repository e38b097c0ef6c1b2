package io.flaredb.server.history;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.apply.KvChange;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.RegionVariable;
import io.flaredb.storage.meta.RegionVariables;
import java.util.Collections;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class ChangeHistoryTest {
    private final HistoryBudget budget = new HistoryBudget(100_000);

    private static ApplyState watchedAt(long index) {
        return new ApplyState(
                index, 0, 0, 0, RegionVariables.NONE.raise(RegionVariable.WATCHED, 1));
    }

    private ChangeHistory newHistory() {
        ChangeHistory history = new ChangeHistory(budget);
        history.restartAt(watchedAt(0));
        return history;
    }

    /** Appends an entry whose changes have about 1,000 bytes each. */
    private static void append(ChangeHistory history, int changes) {
        long index = history.window().end().logIndex();
        KvChange put = new KvChange.Put(index, Bytes.utf8("k"), 1, Bytes.wrap(new byte[839]));
        history.onApplied(watchedAt(index), Collections.nCopies(changes, put));
    }

    private static @Nullable List<HistoryEvent> readFrom(
            ChangeHistory history, HistoryPosition from) {
        return history.read(from, history.window().end(), Integer.MAX_VALUE);
    }

    @Test
    void busyRegionDoesNotEvictTheHistoryOfAQuietOne() {
        ChangeHistory quiet = newHistory();
        ChangeHistory busy = newHistory();
        append(quiet, 40);

        for (int i = 0; i < 500; i++) {
            append(busy, 7);
        }

        assertThat(readFrom(quiet, HistoryPosition.afterEntry(0))).hasSize(40);
        assertThat(readFrom(busy, busy.window().start())).hasSize(60);
        assertThat(budget.usedBytes()).isEqualTo(100_000);
    }

    @Test
    void newRegionObtainsItsShareFromAFullOne() {
        ChangeHistory full = newHistory();
        ChangeHistory added = newHistory();
        append(full, 100);

        for (int i = 0; i < 200; i++) {
            append(added, 1);
        }

        assertThat(readFrom(added, added.window().start())).hasSizeBetween(45, 55);
    }

    @Test
    void evictionWithinAnEntryKeepsItsRemainingPositions() {
        ChangeHistory history = newHistory();
        append(history, 100);
        append(history, 3);

        assertThat(readFrom(history, new HistoryPosition(1, 2))).isNull();
        assertThat(readFrom(history, new HistoryPosition(1, 3))).hasSize(100);
    }

    @Test
    void batchAboveTheBudgetRemainsUntilTheNextOne() {
        ChangeHistory history = newHistory();

        append(history, 300);
        assertThat(readFrom(history, HistoryPosition.afterEntry(0))).hasSize(300);

        append(newHistory(), 1);
        assertThat(budget.usedBytes()).isEqualTo(100_000);
    }

    @Test
    void snapshotInstallAndRemovalReleaseTheMemory() {
        ChangeHistory installed = newHistory();
        ChangeHistory removed = newHistory();
        append(installed, 10);
        append(removed, 10);

        installed.restartAt(watchedAt(50));
        removed.close();

        assertThat(budget.usedBytes()).isZero();
        assertThat(readFrom(installed, HistoryPosition.afterEntry(1))).isNull();
        assertThat(readFrom(installed, HistoryPosition.afterEntry(50))).isEmpty();
    }
}
