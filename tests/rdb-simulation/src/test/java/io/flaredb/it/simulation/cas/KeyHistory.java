package io.flaredb.it.simulation.cas;

import static io.flaredb.it.simulation.world.World.MILLISECOND;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.it.simulation.world.World;
import io.flaredb.proto.kv.CasGetResponse;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The facts that clients have learned about one key from writes, reads and watches. A contradiction
 * fails the run. Values are unique, and versions order the changes.
 */
final class KeyHistory {
    enum Kind {
        PUT,
        DELETE,
        EXPIRE
    }

    /**
     * A change that has happened.
     *
     * @param put the write that has created the version
     * @param earliestNanos a time before the change
     * @param knownNanos a time after the change
     */
    record Change(Kind kind, Write put, long earliestNanos, long knownNanos) {
        long order() {
            return orderOf(kind, put.version);
        }

        boolean isPut() {
            return kind == Kind.PUT;
        }

        @Override
        public String toString() {
            return kind + " of version " + put.version + " (" + put + ")";
        }
    }

    final String name;
    private final World world;
    private final Map<ByteString, Write> puts = new LinkedHashMap<>();
    private final List<Write> deletions = new ArrayList<>();
    private final NavigableMap<Long, Change> changes = new TreeMap<>();

    KeyHistory(World world, String name) {
        this.world = world;
        this.name = name;
    }

    static long orderOf(Kind kind, long version) {
        return 2 * version + (kind == Kind.PUT ? 0 : 1);
    }

    ByteString bytes() {
        return ByteString.copyFromUtf8(name);
    }

    boolean isIn(KeyRange range) {
        return range.contains(Bytes.utf8(name));
    }

    void onSent(Write write) {
        if (write.value == null) {
            deletions.add(write);
        } else {
            puts.put(write.value, write);
        }
    }

    /** Records a successful write. The version of a put is 0 if the response has none. */
    void onAcknowledged(Write write, long version) {
        write.acknowledgedNanos = world.nowNanos();
        if (write.value != null) {
            checkLeaseWasAlive(write);
            if (version != 0) {
                onPut(version, write.value);
            }
        } else if (write.expectedVersion > 0) {
            onRemoved(Kind.DELETE, write.expectedVersion);
        }
    }

    void onRejected(Write write) {
        write.rejected = true;
        if (write.version != 0) {
            fail("has the version " + write.version + " from the rejected " + write);
        }
    }

    private void checkLeaseWasAlive(Write put) {
        LeaseHistory lease = put.attachedLease();
        if (lease != null) {
            lease.onAlive(put.sentNanos, 0, put.toString());
        }
    }

    /** Records that a version exists or has existed. Returns null after a violation. */
    @CanIgnoreReturnValue
    @Nullable Change onPut(long version, ByteString value) {
        Write put = puts.get(value);
        if (put == null || put.rejected || (put.version != 0 && put.version != version)) {
            fail(
                    "has the value "
                            + Write.nameOf(value)
                            + " at version "
                            + version
                            + ", which no write explains");
            return null;
        }
        put.version = version;
        checkLeaseWasAlive(put);
        if (put.expectedVersion > 0 && version != put.expectedVersion + 1) {
            fail("has the version " + version + " after " + put);
        }
        return add(new Change(Kind.PUT, put, put.sentNanos, world.nowNanos()));
    }

    /**
     * Records the removal of a version. Returns null if its put is still unknown, or after a
     * violation.
     */
    @CanIgnoreReturnValue
    @Nullable Change onRemoved(Kind kind, long version) {
        Change created = changes.get(orderOf(Kind.PUT, version));
        if (created == null) {
            return null;
        }
        Write put = created.put();
        if (kind == Kind.EXPIRE) {
            onExpired(put);
        } else if (deletionsOf(put).findAny().isEmpty()) {
            fail("was deleted at version " + version + ", but no client has deleted it");
        }
        long earliestNanos =
                kind == Kind.EXPIRE
                        ? put.sentNanos
                        : deletionsOf(put).mapToLong(each -> each.sentNanos).min().orElse(0);
        return add(new Change(kind, put, earliestNanos, world.nowNanos()));
    }

    private void onExpired(Write put) {
        LeaseHistory lease = put.lifetime.lease();
        if (lease != null) {
            world.reached("key deleted with its lease");
            lease.onEnded("the key of " + put + " is gone");
        } else if (!put.lifetime.mayBeOver(world.nowNanos())) {
            fail("has disappeared too early after " + put);
        }
    }

    private Change add(Change change) {
        Change first = changes.computeIfAbsent(change.order(), _ -> change);
        if (first.kind() != change.kind() || first.put() != change.put()) {
            fail("has both the " + first + " and the " + change);
        }
        return first;
    }

    /** Returns the deletions that may have removed the version of a put. */
    private Stream<Write> deletionsOf(Write put) {
        return deletions.stream()
                .filter(each -> !each.rejected && each.acknowledgedNanos >= put.sentNanos)
                .filter(each ->
                        each.expectedVersion == Write.ANY
                                || put.version == 0
                                || each.expectedVersion == put.version);
    }

    /** Checks a linearizable read. Returns the put that it has found, if any. */
    @Nullable Write onRead(long sentNanos, CasGetResponse response) {
        if (response.getVersion() == 0) {
            onAbsent(sentNanos);
            return null;
        }
        Change found = onPut(response.getVersion(), response.getValue());
        if (found == null) {
            return null;
        }
        Change newest = lastKnownBefore(sentNanos);
        if (newest != null && newest.order() > found.order()) {
            fail("returns the " + found + " after the " + newest);
        }
        Write.Lifetime lifetime = found.put().lifetime;
        LeaseHistory lease = lifetime.lease();
        Bytes leaseId = Bytes.wrap(response.getLeaseId().toByteArray());
        if (response.hasTtlMs() != lifetime.hasTtl()
                || !leaseId.equals(lease == null ? Bytes.EMPTY : lease.id)) {
            fail("has another expiry than its " + found.put());
        } else if (lease != null) {
            lease.onKeyFound(sentNanos, name);
        } else if (lifetime.hasTtl()
                && !lifetime.mayBeOver(world.nowNanos() + response.getTtlMs() * MILLISECOND)) {
            fail("has only " + response.getTtlMs() + " ms left after its " + found.put());
        }
        return found.put();
    }

    private void onAbsent(long sentNanos) {
        Change newest = lastKnownBefore(sentNanos);
        if (newest == null || !newest.isPut()) {
            return;
        }
        // A later creation presupposes a removal, and so cannot explain it.
        List<Write> removable =
                latestPuts(sentNanos)
                        .filter(put -> put == newest.put() || put.expectedVersion != 0)
                        .filter(this::mayBeRemoved)
                        .toList();
        if (removable.isEmpty()) {
            fail("has disappeared after the " + newest);
        } else if (removable.size() == 1 && deletionsOf(removable.getFirst()).findAny().isEmpty()) {
            onExpired(removable.getFirst());
        }
    }

    private boolean mayBeRemoved(Write put) {
        return put.lifetime.mayBeOver(world.nowNanos()) || deletionsOf(put).findAny().isPresent();
    }

    /** Checks whether a list of a lease's keys may contain or omit this key. */
    void onListed(long sentNanos, LeaseHistory lease, boolean isListed) {
        Change newest = lastKnownBefore(sentNanos);
        if (isListed) {
            lease.onKeyFound(sentNanos, name);
            if (latestPuts(sentNanos).noneMatch(put -> put.lifetime.lease() == lease)) {
                fail("is listed as a key of " + lease + " after the " + newest);
            }
        } else if (newest != null
                && newest.isPut()
                && latestPuts(sentNanos)
                        .allMatch(put -> put.lifetime.lease() == lease && !mayBeRemoved(put))) {
            fail("is not listed as a key of its lease after the " + newest);
        }
    }

    /** Returns the puts that may have been the latest one at some time since a request was sent. */
    private Stream<Write> latestPuts(long sentNanos) {
        Change newest = lastKnownBefore(sentNanos);
        Stream<Write> possible = puts.values().stream().filter(put -> !put.rejected);
        return newest == null ? possible : possible.filter(put -> mayFollow(put, newest.put()));
    }

    private static boolean mayFollow(Write put, Write earlier) {
        return put.version != 0
                ? put.version >= earlier.version
                : put.acknowledgedNanos >= earlier.sentNanos
                        && (put.expectedVersion <= 0 || put.expectedVersion >= earlier.version);
    }

    @Nullable Change lastKnownBefore(long nanos) {
        for (Change change : changes.descendingMap().values()) {
            if (change.knownNanos() < nanos) {
                return change;
            }
        }
        return null;
    }

    /** Returns whether nothing can have removed the key between two times. */
    boolean hasExistedThroughout(long fromNanos, long untilNanos) {
        Change newest = lastKnownBefore(fromNanos);
        return newest != null
                && newest.isPut()
                && latestPuts(fromNanos)
                        .filter(put -> put.sentNanos <= untilNanos)
                        .allMatch(put ->
                                put.lifetime.equals(Write.Lifetime.PERMANENT)
                                        && deletionsOf(put)
                                                .allMatch(each -> each.sentNanos > untilNanos));
    }

    /** Returns whether a put of unknown outcome names a lease. */
    boolean hasUnknownPutWith(LeaseHistory lease) {
        return putsWith(lease).anyMatch(put -> !put.isAcknowledged() && put.version == 0);
    }

    boolean mayBeAttachedTo(LeaseHistory lease) {
        return putsWith(lease).findAny().isPresent();
    }

    private Stream<Write> putsWith(LeaseHistory lease) {
        return latestPuts(world.nowNanos()).filter(put -> put.lifetime.lease() == lease);
    }

    /** Returns the known changes in their order. */
    Collection<Change> changes() {
        return changes.values();
    }

    @Nullable Change find(Kind kind, long version) {
        return changes.get(orderOf(kind, version));
    }

    @Nullable Change after(Change change) {
        Map.Entry<Long, Change> next = changes.higherEntry(change.order());
        return next == null ? null : next.getValue();
    }

    /** Returns the successful puts whose version no client has learned. */
    Stream<Write> unseenPuts() {
        return puts.values().stream().filter(put -> put.isAcknowledged() && put.version == 0);
    }

    private void fail(String problem) {
        world.fail(name + " " + problem);
    }

    @Override
    public String toString() {
        return name;
    }
}
