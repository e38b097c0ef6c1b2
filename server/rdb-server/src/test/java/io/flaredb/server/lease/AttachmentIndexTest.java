package io.flaredb.server.lease;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.server.lease.AttachmentIndex.LeaseKeys;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Test;

class AttachmentIndexTest {
    private static final int BUDGET_BYTES = 2 * (AttachmentIndex.KEY_OVERHEAD_BYTES + 1);
    private static final Bytes A = Bytes.utf8("a");
    private static final Bytes B = Bytes.utf8("b");
    private static final Bytes LEASE = Bytes.utf8("lease");
    private static final Bytes OTHER = Bytes.utf8("other");

    private final Semaphore budget = new Semaphore(BUDGET_BYTES);
    private final AttachmentIndex index = new AttachmentIndex(budget);

    @Test
    void dropsALeaseWithItsLastKeyAndReturnsTheMemory() {
        index.add(A, LEASE, 0);
        index.add(B, OTHER, 0);
        index.remove(new KeyRange(A, B));
        assertThat(index.pollDue(0, 1, 10)).containsExactly(OTHER);

        index.remove(B);
        assertThat(index.isEmpty()).isTrue();
        assertThat(budget.availablePermits()).isEqualTo(BUDGET_BYTES);
    }

    @Test
    void keepsAnIncompleteLeaseThroughRemovalsAndAFailedDeletion() {
        List.of(A, B, Bytes.utf8("c")).forEach(key -> index.add(key, LEASE, 0));
        index.remove(new KeyRange(A, B.next()));
        index.restore(Objects.requireNonNull(index.take(LEASE, 10)), 5);

        assertThat(index.keys(LEASE, KeyRange.ALL, 10)).isNull();
        assertThat(index.pollDue(4, 9, 10)).isEmpty();
        assertThat(index.pollDue(5, 9, 10)).containsExactly(LEASE);
    }

    @Test
    void scanDoesNotOverrideALaterChange() {
        index.add(A, OTHER, 0);
        index.add(A, LEASE, 0);

        assertThat(index.keys(OTHER, KeyRange.ALL, 10)).containsExactly(A);
        assertThat(index.contains(LEASE)).isFalse();
    }

    @Test
    void takesALeaseInBoundedPiecesAndReportsMissingKeysWithTheLast() {
        List.of(A, B, Bytes.utf8("c")).forEach(key -> index.add(key, LEASE, 0));

        assertThat(index.take(LEASE, 1)).isEqualTo(new LeaseKeys(LEASE, List.of(A), true));
        assertThat(index.keyCount()).isOne();
        assertThat(index.take(LEASE, 1)).isEqualTo(new LeaseKeys(LEASE, List.of(B), false));
        assertThat(index.isEmpty()).isTrue();
        assertThat(budget.availablePermits()).isEqualTo(BUDGET_BYTES);
    }

    @Test
    void clearingReturnsTheMemoryOnce() {
        index.add(A, LEASE, 0);
        index.add(B, OTHER, 0);
        index.remove(A);
        index.clear();
        index.clear();

        assertThat(index.pollDue(0, 1, 10)).isEmpty();
        assertThat(budget.availablePermits()).isEqualTo(BUDGET_BYTES);
    }
}
