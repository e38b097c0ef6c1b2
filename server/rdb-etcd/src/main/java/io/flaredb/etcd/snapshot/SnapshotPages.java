package io.flaredb.etcd.snapshot;

import com.google.protobuf.ByteString;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.KeyVersion;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.mvcc.PendingRevision;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.SnapshotPage;
import io.flaredb.etcd.proto.SnapshotStep;
import io.flaredb.storage.engine.ExtensionReader;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;

/**
 * Reads the live changes, the leases and the policy of a key space in the order of a snapshot file.
 * It completes a pending write, because later revisions may have been acknowledged, and that write
 * never ends without a quorum.
 */
public final class SnapshotPages {
    /** Superseded changes count too, so a page may be empty. */
    private static final int PAGE_BYTES = 1 << 20;

    private static final int PAGE_LEASES = 8_192;

    private final MvccReader reader;
    private final KeySpaceState state;

    /**
     * @param view shows the same point in time for all pages
     * @param costBytes receives the cost of each record that is read
     */
    public SnapshotPages(
            ExtensionReader view,
            KeySpaceLayout layout,
            KeySpaceState state,
            LongConsumer costBytes) {
        this.reader =
                new MvccReader(view, layout, PendingRevision.of(state))
                        .metered(costBytes)
                        .completing();
        this.state = state;
    }

    /**
     * Reads a page. The first step reads the changes from revision 0, and each page names the next.
     */
    public SnapshotPage.Builder read(SnapshotStep step) {
        if (step.hasLeasesFrom()) {
            return leases(step);
        }
        return step.hasChangesFrom() ? changes(step) : remainingChanges(step);
    }

    /** Also returns the deletions of the last revision, because a watch may start there. */
    private SnapshotPage.Builder changes(SnapshotStep step) {
        var from = new ChangePosition(step.getChangesFrom(), step.getOrdinal());
        ChangePosition end =
                ChangePosition.after(Math.max(state.getRevision(), state.getWriteRevision()));
        boolean precedesRemaining =
                MvccReader.hasPendingWrite(state) && from.revision() <= state.getWriteRevision();
        var page = SnapshotPage.newBuilder().setNext(step.toBuilder().setLeasesFrom(0));
        if (precedesRemaining) {
            page.getNextBuilder()
                    .setRemainingFrom(ByteString.EMPTY)
                    .setOrdinal(reader.pendingWrite().getOrdinal());
        }
        long[] sizeBytes = {0};
        reader.scanChanges(
                from,
                precedesRemaining ? ChangePosition.after(state.getWriteRevision()) : end,
                change -> {
                    if (sizeBytes[0] >= PAGE_BYTES) {
                        page.getNextBuilder()
                                .setChangesFrom(change.getRevision())
                                .setOrdinal(change.getOrdinal());
                        return false;
                    }
                    KeyVersion current = reader.get(change.getKey(), end);
                    boolean isKept =
                            current == null
                                    ? isLastDeletion(change)
                                    : ChangePosition.of(current.change())
                                            .equals(ChangePosition.of(change));
                    KeyVersion version = new KeyVersion(change.getKey(), change);
                    if (isKept) {
                        page.addChangesBuilder()
                                .setKv(reader.keyValue(version))
                                .setOrdinal(change.getOrdinal());
                    }
                    sizeBytes[0] += version.sizeBytes(isKept);
                    return true;
                });
        return page;
    }

    private boolean isLastDeletion(KeyChange change) {
        return change.getVersion() == 0 && change.getRevision() >= state.getRevision();
    }

    /** Completes the pending revision. The later ones follow, and have changed other keys. */
    private SnapshotPage.Builder remainingChanges(SnapshotStep step) {
        var page =
                SnapshotPage.newBuilder()
                        .setNext(
                                step.toBuilder()
                                        .setChangesFrom(state.getWriteRevision() + 1)
                                        .clearOrdinal());
        long[] sizeBytes = {0};
        reader.scanRemainingChanges(
                step.getRemainingFrom(),
                (key, change) -> {
                    int ordinal = step.getOrdinal() + page.getChangesCount();
                    if (sizeBytes[0] >= PAGE_BYTES) {
                        page.getNextBuilder().setRemainingFrom(key).setOrdinal(ordinal);
                        return false;
                    }
                    var version =
                            new KeyVersion(
                                    key,
                                    Objects.requireNonNullElse(
                                            change, KeyChange.getDefaultInstance()));
                    if (change != null && (change.getVersion() != 0 || isLastDeletion(change))) {
                        page.addChangesBuilder()
                                .setKv(reader.keyValue(version))
                                .setOrdinal(ordinal);
                    }
                    sizeBytes[0] += version.sizeBytes(true);
                    return true;
                });
        return page;
    }

    /**
     * An ended lease whose keys are not deleted yet gets the shortest TTL, or etcd would keep them.
     */
    private SnapshotPage.Builder leases(SnapshotStep step) {
        var page = SnapshotPage.newBuilder();
        reader.scanLeases(
                step.getLeasesFrom(),
                (id, lease) -> {
                    if (page.getLeasesCount() == PAGE_LEASES) {
                        page.setNext(step.toBuilder().setLeasesFrom(id));
                        return false;
                    }
                    if (id == state.getWriteLease()) {
                        return true;
                    }
                    page.addLeasesBuilder()
                            .setId(id)
                            .setTtl(
                                    MvccReader.hasEnded(lease)
                                            ? 1
                                            : TimeUnit.MILLISECONDS.toSeconds(lease.ttlMillis()));
                    return true;
                });
        return page.hasNext() ? page : page.setPolicy(reader.policy());
    }
}
