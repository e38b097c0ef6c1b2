package io.flaredb.kv.apply;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.command.Command;
import io.flaredb.storage.BatchPage;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.cas.CasRecord;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.engine.KvView;
import io.flaredb.storage.engine.PinnedView;
import io.flaredb.storage.engine.RangeEstimator;
import io.flaredb.storage.engine.RangeScan;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

/** Tests CAS values that are stored apart from their versions. */
class LargeValuesTest extends StateMachineFixture {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final Bytes LARGE = Bytes.utf8("x".repeat(CasRecord.MAX_INLINE_BYTES + 1));

    @Test
    void liveAndPinnedReadsReturnTheValueWithItsExpiry() {
        apply(new Command.CasPut(KEY, LARGE, new ExpiryChange.After(5)));
        KeyExpiry expiry = engine.getHeader(KEY).expiry();

        assertThat(expiry).isNotNull();
        assertReads(engine, expiry);
        try (PinnedView pinned = engine.pin()) {
            apply(new Command.CompareAndDelete(KEY, 1));
            assertReads(pinned, expiry);
        }
    }

    private static void assertReads(KvView view, @Nullable KeyExpiry expiry) {
        CasEntry entry = new CasEntry(KEY, 1, LARGE, expiry);
        assertThat(view.getVersioned(KEY)).isEqualTo(new CasValue(1, LARGE, expiry));
        assertThat(view.getAllVersioned(List.of(KEY), 1))
                .isEqualTo(new BatchPage<>(List.of(entry), 1));
        assertThat(view.scanVersioned(new RangeScan(KeyRange.ALL, 9, 1)).entries())
                .containsExactly(entry);
        assertThat(view.scanVersioned(new RangeScan(KeyRange.ALL, 9, 1, false, true)).entries())
                .containsExactly(new CasEntry(KEY, 1, Bytes.EMPTY, expiry));
    }

    @Test
    void overwritingOrDeletingTheKeyRemovesTheValue() {
        for (Command removal :
                List.of(
                        new Command.CompareAndDelete(KEY, 1),
                        new Command.CasPut(KEY, KEY, ExpiryChange.KEEP),
                        new Command.CasDeleteRange(KeyRange.ALL))) {
            apply(new Command.CasPut(KEY, LARGE, ExpiryChange.KEEP));
            assertThat(estimate().bytes()).isGreaterThan(LARGE.size());
            assertThat(estimate().keys()).isOne();

            apply(removal);

            assertThat(estimate().bytes()).as("after %s", removal).isLessThan(LARGE.size());
        }
    }

    private RangeEstimator.Estimate estimate() {
        return engine.rangeEstimator().estimate(KeyRange.ALL, 1 << 20);
    }
}
