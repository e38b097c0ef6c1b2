package io.flaredb.etcd.watch;

import io.flaredb.bytes.KeyRange;
import io.flaredb.etcd.auth.Tokens;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.service.KeySpaceAccess;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.server.request.RequestDeniedException;
import io.flaredb.server.watch.WatchAdmission;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.SequencedSet;
import org.jspecify.annotations.Nullable;

/** Admits the watchers of one stream, and assigns their IDs as etcd does. */
final class WatcherRegistry {
    private static final int MAX_COMPACTED_IDS = 256;

    /** Reports an invalid request with etcd's {@code cancel_reason}. */
    static final class InvalidWatchException extends RuntimeException {
        private static final long serialVersionUID = 1;

        InvalidWatchException(String reason) {
            super(reason, null, false, false);
        }
    }

    private final KeySpaceAccess access;
    private final WatchAdmission admission;
    private final CallerIdentity caller;
    private final Map<Long, EtcdWatcher> byId = new HashMap<>();

    /** In etcd, a compacted watcher keeps its ID until the client cancels it. */
    private final SequencedSet<Long> compactedIds = new LinkedHashSet<>();

    private long nextId;

    WatcherRegistry(KeySpaceAccess access, WatchAdmission admission, CallerIdentity caller) {
        this.access = access;
        this.admission = admission;
        this.caller = caller;
    }

    /**
     * Registers a watcher.
     *
     * @throws RequestDeniedException if a permission or a limit does not allow it
     * @throws InvalidWatchException if the revision is negative, the range is empty or the ID is in
     *     use
     * @throws EtcdException if the key space's policy does not allow it
     */
    EtcdWatcher create(WatchCreateRequest request, KeySpaceState state, EtcdWatchStream stream) {
        if (request.getStartRevision() < 0) {
            throw new InvalidWatchException(
                    String.valueOf(EtcdError.COMPACTED.status().getDescription()));
        }
        KeyRange range =
                KeySpaceLayout.rangeOf(
                        request.getKey().isEmpty() ? KeySpaceLayout.ZERO_BYTE : request.getKey(),
                        request.getRangeEnd());
        authorize(range, Tokens.Use.REQUEST);
        if (range.isEmpty()) {
            throw new InvalidWatchException("mvcc: watcher range is empty");
        }
        if (request.getWatchId() != 0 && isInUse(request.getWatchId())) {
            throw new InvalidWatchException("mvcc: duplicate watch ID provided on the WatchStream");
        }
        admission.acquire(caller, range);
        long id = request.getWatchId() != 0 ? request.getWatchId() : assignId();
        EtcdWatcher watcher = new EtcdWatcher(id, range, request, state, stream);
        byId.put(id, watcher);
        return watcher;
    }

    /** Throws like {@link #create} unless the caller may still receive a watcher's events. */
    void authorize(EtcdWatcher watcher) {
        authorize(watcher.range(), Tokens.Use.OPEN_WATCHER);
    }

    private void authorize(KeyRange range, Tokens.Use use) {
        access.require("EtcdWatch", caller, use, user -> user.allows(KeyAccess.READ, range));
        admission.authorize("EtcdWatch", caller, range);
    }

    private long assignId() {
        while (isInUse(nextId)) {
            nextId++;
        }
        return nextId++;
    }

    private boolean isInUse(long id) {
        return byId.containsKey(id) || compactedIds.contains(id);
    }

    @Nullable EtcdWatcher find(long id) {
        return byId.get(id);
    }

    Collection<EtcdWatcher> all() {
        return byId.values();
    }

    void remove(EtcdWatcher watcher) {
        byId.remove(watcher.id());
        admission.release(caller, watcher.range());
    }

    void keepCompactedId(long id) {
        compactedIds.add(id);
        if (compactedIds.size() > MAX_COMPACTED_IDS) {
            compactedIds.removeFirst();
        }
    }

    /** Returns whether the ID was that of a compacted watcher. */
    boolean freeCompactedId(long id) {
        return compactedIds.remove(id);
    }
}
