package io.flaredb.etcd.request;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.KeyVersion;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.mvcc.PendingRevision;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.SnapshotPage;
import io.flaredb.etcd.proto.SnapshotStep;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.server.admission.ReadProgress;
import io.flaredb.server.extension.ExtensionCall;
import io.flaredb.server.extension.ExtensionOperation;
import io.flaredb.server.extension.ExtensionOperation.KeyPermission;
import io.flaredb.server.extension.ExtensionOperation.Permissions;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.engine.PinnedView;
import io.flaredb.storage.engine.StorageEngine;
import io.grpc.Status;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Serves the pages of snapshot files from pinned views of this store. Writes, lease expiry and
 * compactions do not change a view. Thread-safe.
 */
final class SnapshotViews {
    private static final int MAX_VIEWS = 64;

    /** Superseded changes count too, so a page may be empty. */
    private static final int PAGE_BYTES = 1 << 20;

    private static final int PAGE_LEASES = 8_192;

    /** Releases the view of a node that has failed, or that now reads from another leader. */
    private static final Executor IDLE_CHECK =
            CompletableFuture.delayedExecutor(1, TimeUnit.MINUTES);

    private static final Permissions READ_ALL =
            new Permissions(
                    false,
                    List.of(new KeyPermission(KeyAccess.READ, KeyRange.startingWith(Bytes.EMPTY))));

    private record View(PinnedView data, long revision, AtomicBoolean wasUsed) {}

    private final Map<Long, View> views = new ConcurrentHashMap<>();

    ExtensionOperation prepare(StorageEngine engine, ExtensionCall call, SnapshotStep step) {
        KeySpaceLayout layout = new KeySpaceLayout(call.namespace());

        return new ExtensionOperation.Query(
                step.hasAuthorize() ? READ_ALL : Permissions.ADMIN,
                null,
                null,
                (region, progress) -> {
                    var response = KeySpaceResponse.newBuilder();
                    try {
                        switch (step.getStepCase()) {
                            case OPEN -> open(engine, region, layout, response);
                            case CHANGES_FROM, LEASES_FROM ->
                                    response.setSnapshotPage(read(layout, step, progress));
                            case CLOSE -> close(step.getViewId());
                            case AUTHORIZE, STEP_NOT_SET -> {}
                        }
                        return response.build().toByteString();
                    } catch (EtcdException e) {
                        return e.toResponse().toByteString();
                    } catch (PinnedView.ReleasedException ignored) {
                        return viewLost().toResponse().toByteString();
                    }
                });
    }

    private synchronized void open(
            StorageEngine engine,
            RegionPeer region,
            KeySpaceLayout layout,
            KeySpaceResponse.Builder response) {
        if (views.size() >= MAX_VIEWS) {
            throw EtcdException.limitExceeded(
                    "the store is reading %d snapshots, which is the maximum".formatted(MAX_VIEWS));
        }
        PinnedView data = engine.pin();
        try {
            KeySpaceState state =
                    new MvccReader(data.extensions(), layout)
                            .state(engine.applyState(region.id()).versionBase());
            MvccReader.checkNotImporting(state);
            if (region.state().leader() != null) { // without a quorum, the write would never end
                KeySpaceReads.checkNoPendingWrite(state);
            }
            long revision = PendingRevision.lastCompleteRevision(state);
            long id = ThreadLocalRandom.current().nextLong();
            views.put(id, new View(data, revision, new AtomicBoolean(true)));
            closeWhenIdle(id);
            response.setRevision(revision)
                    .getSnapshotPageBuilder()
                    .getNextBuilder()
                    .setViewId(id)
                    .setChangesFrom(0);
        } catch (RuntimeException e) {
            data.close();
            throw e;
        }
    }

    private void closeWhenIdle(long id) {
        View view = views.get(id);
        if (view != null && view.wasUsed().getAndSet(false)) {
            IDLE_CHECK.execute(() -> closeWhenIdle(id));
        } else {
            close(id);
        }
    }

    private void close(long id) {
        View view = views.remove(id);
        if (view != null) {
            view.data().close();
        }
    }

    private SnapshotPage.Builder read(
            KeySpaceLayout layout, SnapshotStep step, ReadProgress progress) {
        View view = views.get(step.getViewId());
        if (view == null) {
            throw viewLost();
        }
        view.wasUsed().set(true);
        MvccReader reader =
                new MvccReader(view.data().extensions(), layout).metered(progress::advance);
        return step.hasChangesFrom()
                ? changes(reader, view.revision(), step)
                : leases(reader, step);
    }

    /** Also returns the deletions of the last revision, because a watch may start there. */
    private static SnapshotPage.Builder changes(
            MvccReader reader, long revision, SnapshotStep step) {
        var page = SnapshotPage.newBuilder().setNext(step.toBuilder().setLeasesFrom(0));
        ChangePosition end = ChangePosition.after(revision);
        long[] sizeBytes = {0};
        reader.scanChanges(
                new ChangePosition(step.getChangesFrom(), step.getOrdinal()),
                end,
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
                                    ? change.getVersion() == 0 && change.getRevision() == revision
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

    /** An ended lease gets the shortest TTL. Without it, etcd would keep its remaining keys. */
    private static SnapshotPage.Builder leases(MvccReader reader, SnapshotStep step) {
        var page = SnapshotPage.newBuilder();
        reader.scanLeases(
                step.getLeasesFrom(),
                (id, lease) -> {
                    if (page.getLeasesCount() == PAGE_LEASES) {
                        page.setNext(step.toBuilder().setLeasesFrom(id));
                        return false;
                    }
                    page.addLeasesBuilder()
                            .setId(id)
                            .setTtl(
                                    MvccReader.hasEnded(lease)
                                            ? 1
                                            : TimeUnit.MILLISECONDS.toSeconds(lease.ttlMillis()));
                    return true;
                });
        return page;
    }

    private static EtcdException viewLost() {
        return new EtcdException(
                Status.ABORTED.withDescription(
                        "flaredb: the leader changed while the snapshot was read; repeat the call"));
    }
}
