package io.flaredb.etcd.request;

import io.flaredb.etcd.auth.ReplicaChecks;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.SnapshotPage;
import io.flaredb.etcd.proto.SnapshotStep;
import io.flaredb.etcd.snapshot.SnapshotPages;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.server.admission.ReadProgress;
import io.flaredb.server.extension.ExtensionCall;
import io.flaredb.server.extension.ExtensionOperation;
import io.flaredb.server.extension.ExtensionOperation.Permissions;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.engine.PinnedView;
import io.flaredb.storage.engine.StorageEngine;
import io.grpc.Status;
import java.time.Duration;
import java.util.Comparator;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Serves the pages of snapshot files from pinned views of this store. Writes, lease expiry and
 * compactions do not change a view. Thread-safe.
 */
final class SnapshotViews {
    private static final int MAX_VIEWS = 64;

    /** Releases the view of a node that has failed, or that now reads from another leader. */
    private static final Duration MAX_IDLE_TIME = Duration.ofMinutes(1);

    private static final Permissions READ_ALL = Permissions.allKeys(KeyAccess.READ);

    private record View(PinnedView data, KeySpaceState state, AtomicLong lastUseNanos) {}

    private final Map<Long, View> views = new ConcurrentHashMap<>();

    ExtensionOperation prepare(StorageEngine engine, ExtensionCall call, SnapshotStep step) {
        KeySpaceLayout layout = new KeySpaceLayout(call.namespace());

        return new ExtensionOperation.Query(
                step.hasAuthorize() ? READ_ALL : Permissions.ADMIN,
                (region, progress) -> {
                    var response = KeySpaceResponse.newBuilder();
                    try {
                        switch (step.getStepCase()) {
                            case OPEN -> open(engine, region, layout, response);
                            case CHANGES_FROM, REMAINING_FROM, LEASES_FROM ->
                                    response.setSnapshotPage(read(region, layout, step, progress));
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
        if (views.size() >= MAX_VIEWS) { // no node reads a view whose response was lost
            views.entrySet().stream()
                    .min(Comparator.comparingLong(each -> each.getValue().lastUseNanos().get()))
                    .ifPresent(oldest -> close(oldest.getKey()));
        }
        if (region.isReplaying()) {
            throw new EtcdException(
                    Status.ABORTED,
                    "flaredb: the replica is replaying its log after a restart; repeat the call");
        }
        long versionBase = engine.applyState(region.id()).versionBase();
        PinnedView data = engine.pin();
        try {
            KeySpaceState state = new MvccReader(data.extensions(), layout).state(versionBase);
            KeySpaceReads.checkVersionBase(engine, region, versionBase);
            MvccReader.checkNotImporting(state);
            long id = region.scheduler().random().nextLong();
            views.put(id, new View(data, state, new AtomicLong(region.scheduler().nanoTime())));
            closeWhenIdle(id, region.scheduler());
            response.setRevision(state.getRevision())
                    .setPolicyVersion(ReplicaChecks.versionOf(state))
                    .getSnapshotPageBuilder()
                    .getNextBuilder()
                    .setViewId(id)
                    .setChangesFrom(0);
        } catch (RuntimeException e) {
            data.close();
            throw e;
        }
    }

    private void closeWhenIdle(long id, TaskScheduler scheduler) {
        View view = views.get(id);
        if (view != null
                && scheduler.nanoTime() - view.lastUseNanos().get() < MAX_IDLE_TIME.toNanos()) {
            scheduler.delayedExecutor(MAX_IDLE_TIME).execute(() -> closeWhenIdle(id, scheduler));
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
            RegionPeer region, KeySpaceLayout layout, SnapshotStep step, ReadProgress progress) {
        View view = views.get(step.getViewId());
        if (view == null) {
            throw viewLost();
        }
        view.lastUseNanos().set(region.scheduler().nanoTime());
        return new SnapshotPages(view.data().extensions(), layout, view.state(), progress::advance)
                .read(step);
    }

    private static EtcdException viewLost() {
        return new EtcdException(
                Status.ABORTED,
                "flaredb: the leader changed while the snapshot was read; repeat the call");
    }
}
