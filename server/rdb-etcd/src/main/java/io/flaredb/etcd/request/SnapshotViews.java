package io.flaredb.etcd.request;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.SnapshotPage;
import io.flaredb.etcd.proto.SnapshotStep;
import io.flaredb.etcd.snapshot.SnapshotPages;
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
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Serves the pages of snapshot files from pinned views of this store. Writes, lease expiry and
 * compactions do not change a view. Thread-safe.
 */
final class SnapshotViews {
    private static final int MAX_VIEWS = 64;

    /** Releases the view of a node that has failed, or that now reads from another leader. */
    private static final Duration IDLE_CHECK_INTERVAL = Duration.ofMinutes(1);

    private static final Permissions READ_ALL =
            new Permissions(
                    false,
                    List.of(new KeyPermission(KeyAccess.READ, KeyRange.startingWith(Bytes.EMPTY))));

    private record View(
            long id, long callId, PinnedView data, KeySpaceState state, AtomicBoolean wasUsed) {}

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
                            case OPEN ->
                                    describe(
                                            open(engine, region, layout, step.getOpen()), response);
                            case CHANGES_FROM, REMAINING_FROM, LEASES_FROM ->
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

    /** A response can be lost, so a repeated request gets the view that its call already has. */
    private synchronized View open(
            StorageEngine engine, RegionPeer region, KeySpaceLayout layout, long callId) {
        for (View view : views.values()) {
            if (view.callId() == callId) {
                return view;
            }
        }
        if (views.size() >= MAX_VIEWS) {
            throw EtcdException.limitExceeded(
                    "the store is reading %d snapshots, which is the maximum".formatted(MAX_VIEWS));
        }
        if (region.isReplaying()) {
            throw new EtcdException(
                    Status.ABORTED.withDescription(
                            "flaredb: the replica is replaying its log after a restart; repeat the call"));
        }
        long versionBase = engine.applyState(region.id()).versionBase(); // not later than the data
        PinnedView data = engine.pin();
        try {
            KeySpaceState state = new MvccReader(data.extensions(), layout).state(versionBase);
            MvccReader.checkNotImporting(state);
            long id = region.scheduler().random().nextLong();
            View view = new View(id, callId, data, state, new AtomicBoolean(true));
            views.put(id, view);
            closeWhenIdle(id, region.scheduler().delayedExecutor(IDLE_CHECK_INTERVAL));
            return view;
        } catch (RuntimeException e) {
            data.close();
            throw e;
        }
    }

    private static void describe(View view, KeySpaceResponse.Builder response) {
        response.setRevision(view.state().getRevision())
                .getSnapshotPageBuilder()
                .getNextBuilder()
                .setViewId(view.id())
                .setChangesFrom(0);
    }

    private void closeWhenIdle(long id, Executor nextCheck) {
        View view = views.get(id);
        if (view != null && view.wasUsed().getAndSet(false)) {
            nextCheck.execute(() -> closeWhenIdle(id, nextCheck));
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
        return new SnapshotPages(view.data().extensions(), layout, view.state(), progress::advance)
                .read(step);
    }

    private static EtcdException viewLost() {
        return new EtcdException(
                Status.ABORTED.withDescription(
                        "flaredb: the leader changed while the snapshot was read; repeat the call"));
    }
}
