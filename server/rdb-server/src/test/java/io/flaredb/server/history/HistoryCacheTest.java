package io.flaredb.server.history;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.apply.KvChange;
import io.flaredb.storage.RegionId;
import java.util.Collections;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class HistoryCacheTest {
    private final HistoryCacheBudget budget = new HistoryCacheBudget(100_000);

    private static final HistoryPosition END = new HistoryPosition(-1, 0);
    private long index;

    private HistoryCache newHistory() {
        HistoryCache history = new HistoryCache(budget);
        history.restartAt(HistoryPosition.afterEntry(0));
        return history;
    }

    /** Appends an entry whose changes have about 1,000 bytes each. */
    private void append(HistoryCache history, int changes) {
        index++;
        KvChange put = new KvChange.Put(index, Bytes.utf8("k"), 1, Bytes.wrap(new byte[839]));
        history.append(HistoryEvent.of(new RegionId(1), Collections.nCopies(changes, put)));
    }

    private static @Nullable List<HistoryEvent> readFrom(
            HistoryCache history, HistoryPosition from) {
        return history.read(from, END, Integer.MAX_VALUE);
    }

    @Test
    void busyRegionDoesNotEvictTheHistoryOfAQuietOne() {
        HistoryCache quiet = newHistory();
        HistoryCache busy = newHistory();
        append(quiet, 40);

        for (int i = 0; i < 500; i++) {
            append(busy, 7);
        }

        assertThat(readFrom(quiet, HistoryPosition.afterEntry(0))).hasSize(40);
        assertThat(readFrom(busy, busy.start())).hasSize(60);
        assertThat(budget.usedBytes()).isEqualTo(100_000);
    }

    @Test
    void newRegionObtainsItsShareFromAFullOne() {
        HistoryCache full = newHistory();
        HistoryCache added = newHistory();
        append(full, 100);

        for (int i = 0; i < 200; i++) {
            append(added, 1);
        }

        assertThat(readFrom(added, added.start())).hasSizeBetween(45, 55);
    }

    @Test
    void evictionWithinAnEntryKeepsItsRemainingPositions() {
        HistoryCache history = newHistory();
        append(history, 100);
        append(history, 3);

        assertThat(readFrom(history, new HistoryPosition(1, 2))).isNull();
        assertThat(readFrom(history, new HistoryPosition(1, 3))).hasSize(100);
    }

    @Test
    void batchAboveTheBudgetRemainsUntilTheNextOne() {
        HistoryCache history = newHistory();

        append(history, 300);
        assertThat(readFrom(history, HistoryPosition.afterEntry(0))).hasSize(300);

        append(newHistory(), 1);
        assertThat(budget.usedBytes()).isEqualTo(100_000);
    }

    @Test
    void snapshotInstallAndRemovalReleaseTheMemory() {
        HistoryCache installed = newHistory();
        HistoryCache removed = newHistory();
        append(installed, 10);
        append(removed, 10);

        installed.restartAt(HistoryPosition.afterEntry(50));
        removed.close();

        assertThat(budget.usedBytes()).isZero();
        assertThat(readFrom(installed, HistoryPosition.afterEntry(1))).isNull();
        assertThat(readFrom(installed, HistoryPosition.afterEntry(50))).isEmpty();
    }
}
