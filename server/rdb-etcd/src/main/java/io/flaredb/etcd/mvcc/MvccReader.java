package io.flaredb.etcd.mvcc;

import com.google.common.base.Suppliers;
import com.google.protobuf.ByteString;
import com.google.protobuf.Int64Value;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Parser;
import com.google.protobuf.UnsafeByteOperations;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.etcd.proto.AuthPolicy;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.KeySpaceStateOrBuilder;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.PendingWrite;
import io.flaredb.kv.lease.LeaseRecord;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.engine.ExtensionReader;
import io.grpc.Status;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.BiPredicate;
import java.util.function.LongConsumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Reads a key space at any position from {@link KeySpaceState#getSweepRevision} on. A key's changes
 * form a list that starts at its head and leads into the past.
 *
 * <p>Methods throw {@link DataCorruptionException} if a record is invalid or missing. The storage
 * must therefore show one point in time, or a concurrent sweep would look like corruption.
 */
public final class MvccReader {
    /**
     * The deadline of a restored or imported lease. It is due at once, and its expiry then starts
     * the TTL. That happens only when the key space serves, however long the load takes.
     */
    public static final KeyExpiry.Deadline NOT_STARTED = new KeyExpiry.Deadline(1);

    /** The error message of a key space that has only a part of an import. */
    public static final String IMPORTING =
            "flaredb: an import into this key space has not finished; wait for it, or repeat flaredb etcd import";

    private static final KeySpaceState INITIAL =
            KeySpaceState.newBuilder().setRevision(1).setCompactRevision(-1).build();

    /** Scales a version base, which is a timestamp, to 128,000 revisions per second. */
    private static final int VERSION_BASE_SHIFT = 11;

    /**
     * The scaled timestamp of 2025-01-01. Revisions counted from it have at most 14 digits until
     * 2049. Lua's JSON library rounds longer numbers.
     */
    private static final long EPOCH = 1_735_689_600L * 128_000;

    /** The revisions that are skipped if the timestamps have not followed the real time. */
    private static final long MARGIN = 1L << 30;

    private final ExtensionReader storage;
    private final KeySpaceLayout layout;
    private final PendingRevision pending;
    private final @Nullable Supplier<RemainingWrite> remaining;

    /** Creates a reader of the records as they are stored, regardless of a pending write. */
    public MvccReader(ExtensionReader storage, KeySpaceLayout layout) {
        this(storage, layout, PendingRevision.NONE);
    }

    /**
     * Creates a reader that throws {@link BlockedException} if a result depends on changes that are
     * not stored yet.
     */
    public MvccReader(ExtensionReader storage, KeySpaceLayout layout, PendingRevision pending) {
        this(storage, layout, pending, null);
    }

    private MvccReader(
            ExtensionReader storage,
            KeySpaceLayout layout,
            PendingRevision pending,
            @Nullable Supplier<RemainingWrite> remaining) {
        this.pending = pending;
        this.remaining = remaining;
        this.storage = storage;
        this.layout = layout;
    }

    /**
     * Returns a reader that reports the cost of each record that it reads. The cost is the same on
     * all replicas.
     */
    public MvccReader metered(LongConsumer costBytes) {
        return new MvccReader(new MeteredReader(storage, costBytes), layout, pending, remaining);
    }

    /**
     * Returns a reader that computes the result of the pending revision instead of waiting for it.
     * The storage must be a snapshot.
     */
    public MvccReader completing() {
        var stored = new MvccReader(storage, layout);
        return new MvccReader(
                storage,
                layout,
                pending,
                Suppliers.memoize(() -> new RemainingWrite(stored, pending.revision())));
    }

    /** The ordinals of the remaining changes are unknown, so a read between them must wait. */
    private RemainingWrite remainingWrite(ChangePosition before) {
        if (remaining == null || before.revision() == pending.revision()) {
            throw new BlockedException(RejectionReason.LARGE_WRITE);
        }
        return remaining.get();
    }

    /** Lets an exhausted meter throw before the next read, which may be large. */
    void checkLimit() {
        if (storage instanceof MeteredReader metered) {
            metered.costBytes().accept(0);
        }
    }

    public KeySpaceLayout layout() {
        return layout;
    }

    /**
     * Returns the counters. A restore or an unsafe recovery raises the region's version base,
     * because clients may have seen lost writes. The revision then skips those writes, and all
     * earlier revisions are compacted, which makes watchers read again.
     *
     * @param versionBase the region's version base
     */
    public KeySpaceState state(long versionBase) {
        byte[] stored = storage.get(layout.state());
        KeySpaceState state = stored == null ? INITIAL : parseState(stored);
        if (Long.compareUnsigned(versionBase, state.getVersionBase()) <= 0
                || PendingRevision.isUndecided(state)) {
            return state;
        }
        // This bound does not depend on the backup, so backups can be restored in any order.
        long unreached = state.getImportRevision() + (versionBase >>> VERSION_BASE_SHIFT) - EPOCH;
        long elapsed = (versionBase - state.getVersionBase()) >>> VERSION_BASE_SHIFT;
        long revision = Math.max(unreached, state.getRevision() + Math.clamp(elapsed, 1, MARGIN));
        return state.toBuilder()
                .setRevision(revision)
                .setCompactRevision(revision)
                .setSweepOrdinal(0)
                .setSweepDeadlineMs(1)
                .setVersionBase(versionBase)
                .clearSamples()
                .clearCompactionTimeMs()
                .build();
    }

    /** Returns whether a write needs further log entries. See {@link PendingRevision}. */
    public static boolean hasPendingWrite(KeySpaceStateOrBuilder state) {
        return state.getWriteStartMs() != 0;
    }

    /** Returns the rest of the pending write, which is empty if there is none. */
    public PendingWrite pendingWrite() {
        return readOrEmpty(layout.pendingWrite(), PendingWrite.parser());
    }

    /** Throws {@link EtcdException} if the key space has only a part of an import. */
    public static void checkNotImporting(KeySpaceStateOrBuilder state) {
        if (state.getImportId() != 0) {
            throw new EtcdException(Status.UNAVAILABLE, IMPORTING);
        }
    }

    /** Returns the first revision whose changes are all stored, and at which a watch may start. */
    public static long firstWatchableRevision(KeySpaceState state) {
        long compactRevision = state.getCompactRevision();
        // Revision 1 has no changes.
        return compactRevision > 1 && compactRevision == state.getImportRevision()
                ? compactRevision + 1
                : compactRevision;
    }

    /** Returns a key's last change, which may be a deletion, or null if none is stored. */
    public @Nullable KeyChange head(ByteString key) {
        byte[] stored = storage.get(layout.head(key));
        return stored == null ? null : parse(KeyChange.parser(), stored);
    }

    /** Returns a key's version before a position, or null if the key did not exist then. */
    public @Nullable KeyVersion get(ByteString key, ChangePosition before) {
        KeyChange head =
                pending.mayChange(key, before)
                        ? remainingWrite(before).headOf(key, head(key))
                        : head(key);
        return head == null ? null : versionBefore(key, head, before);
    }

    /**
     * Like {@link #get}, but starts the search at a known change of the key.
     *
     * @param start the key's head, or one of its changes that does not precede {@code before}
     */
    public @Nullable KeyVersion versionBefore(
            ByteString key, KeyChange start, ChangePosition before) {
        KeyChange change = start;
        while (!ChangePosition.of(change).isBefore(before)) {
            ChangePosition previous = ChangePosition.previousOf(change);
            if (change.getPreviousRevision() == 0
                    || (change.getVersion() == 1 && previous.isBefore(before))) {
                return null; // the deletion before a creation may have been swept
            }
            var skip = new ChangePosition(change.getSkipRevision(), change.getSkipOrdinal());
            change = change(skip.isBefore(before) ? previous : skip);
        }
        if (change.getVersion() == 0 || pending.hasDeleted(change, before)) {
            return null;
        }
        // Like a head, the result must not keep a value or a second copy of the key in memory.
        return new KeyVersion(
                key,
                change.getKey().isEmpty()
                        ? change
                        : change.toBuilder().clearKey().clearValue().build());
    }

    /**
     * Visits the keys that a request's {@code key} and {@code range_end} select, in key order,
     * until the visitor returns false.
     */
    public void scan(
            ByteString key,
            ByteString rangeEnd,
            ChangePosition before,
            Predicate<KeyVersion> visitor) {
        if (rangeEnd.isEmpty()) {
            KeyVersion found = get(key, before);
            var _ = found == null || visitor.test(found);
            return;
        }
        scanRange(KeySpaceLayout.rangeOf(key, rangeEnd), false, before, visitor);
    }

    /** Like {@link #scan}. Only a snapshot can be scanned backward. */
    void scanRange(
            KeyRange keys,
            boolean isBackward,
            ChangePosition before,
            Predicate<KeyVersion> visitor) {
        scanHeads(
                keys,
                isBackward,
                before,
                (key, head) -> {
                    KeyVersion found = versionBefore(key, head, before);
                    return found == null || visitor.test(found);
                });
    }

    private void scanHeads(
            KeyRange keys,
            boolean isBackward,
            ChangePosition before,
            BiPredicate<ByteString, KeyChange> visitor) {
        if (pending.mayChange(keys, before)) {
            remainingWrite(before).scanHeads(keys, isBackward, visitor);
        } else {
            scanHeads(keys, isBackward, visitor);
        }
    }

    /**
     * Visits the keys in order, each with the change that the pending revision has yet to store for
     * it, or with null. Needs a {@link #completing} reader.
     */
    public void scanRemainingChanges(
            ByteString fromKey, BiPredicate<ByteString, @Nullable KeyChange> visitor) {
        RemainingWrite write = remainingWrite(ChangePosition.after(pending.revision()));
        write.scanHeads(
                KeySpaceLayout.rangeOf(fromKey, KeySpaceLayout.ZERO_BYTE),
                false,
                (key, head) -> visitor.test(key, write.isComputed(head) ? head : null));
    }

    /**
     * Visits the last change of each key, also if it is a deletion, until the visitor returns
     * false.
     */
    public void scanHeads(
            KeyRange keys, boolean isBackward, BiPredicate<ByteString, KeyChange> visitor) {
        ExtensionReader.Visitor decoding =
                (head, stored) ->
                        visitor.test(layout.keyOfHead(head), parse(KeyChange.parser(), stored));
        if (isBackward) {
            storage.scanBackward(layout.heads(keys), decoding);
        } else {
            storage.scan(layout.heads(keys), decoding);
        }
    }

    /** Counts the keys of a range. It reads the history only for a key whose head cannot tell. */
    long count(KeyRange keys, ChangePosition before) {
        long[] count = {0};
        scanHeads(
                keys,
                false,
                before,
                (key, head) -> {
                    boolean isKnownToExist =
                            head.getVersion() == 0
                                    ? !ChangePosition.of(head).isBefore(before)
                                            && ChangePosition.previousOf(head).isBefore(before)
                                    : head.getCreateRevision() < before.revision()
                                            && !pending.hasDeleted(head, before);
                    count[0] += isKnownToExist || versionBefore(key, head, before) != null ? 1 : 0;
                    return true;
                });
        return count[0];
    }

    public ByteString value(KeyVersion version) {
        KeyChange change = version.change();
        if (change.getValue().size() == change.getValueSize()) {
            return change.getValue();
        }
        if (remaining != null
                && change.getRevision() == pending.revision()
                && remaining.get().isComputed(change)) {
            return remaining.get().valueOf(version.key());
        }
        ChangePosition position = ChangePosition.of(change);
        return KeySpaceLayout.hasValueRecord(change)
                ? UnsafeByteOperations.unsafeWrap(require(layout.value(position), position))
                : change(position).getValue();
    }

    public KeyValue keyValue(KeyVersion version) {
        return version.toKeyValue(value(version));
    }

    private KeyChange change(ChangePosition position) {
        return parse(KeyChange.parser(), require(layout.change(position), position));
    }

    private byte[] require(Bytes key, ChangePosition position) {
        byte[] stored = storage.get(key);
        if (stored == null) {
            throw new DataCorruptionException(
                    "the %s has lost a change of revision %d"
                            .formatted(layout.namespace(), position.revision()),
                    null);
        }
        return stored;
    }

    /**
     * Visits the stored changes between two positions in order, until the visitor returns false.
     * They are complete from the compact revision on, except for those of a pending revision.
     */
    public void scanChanges(
            ChangePosition from, ChangePosition before, Predicate<KeyChange> visitor) {

        storage.scan(
                new KeyRange(layout.change(from), layout.change(before)),
                (_, stored) -> visitor.test(parse(KeyChange.parser(), stored)));
    }

    /** Returns false if a part of the pending revision lies between two positions. */
    boolean hasAllChanges(ChangePosition from, ChangePosition before) {
        return from.revision() > pending.revision() || !pending.startsBefore(before);
    }

    /** Returns the number of changes in a revision that has not been swept. Needs a snapshot. */
    int countChanges(long revision) {
        int[] count = {0};
        storage.scanBackward(
                new KeyRange(
                        layout.change(ChangePosition.startOf(revision)),
                        layout.change(ChangePosition.after(revision))),
                (_, last) -> {
                    count[0] = parse(KeyChange.parser(), last).getOrdinal() + 1;
                    return false;
                });
        return count[0];
    }

    /** Returns whether the key space has never been changed. Every change stores the counters. */
    public boolean isUntouched() {
        return storage.get(layout.state()) == null;
    }

    /** Returns a lease, or null if it does not exist. */
    public @Nullable LeaseRecord lease(long id) {
        byte[] stored = storage.get(layout.lease(id));
        return stored == null ? null : LeaseRecord.decode(Bytes.wrap(stored));
    }

    /** Like {@link #lease}, but omits an ended lease whose keys are still being deleted. */
    public @Nullable LeaseRecord liveLease(long id) {
        LeaseRecord lease = lease(id);
        return lease == null || hasEnded(lease) ? null : lease;
    }

    /** Returns whether a lease has ended, and remains only until its keys are deleted. */
    public static boolean hasEnded(LeaseRecord lease) {
        return lease.deadline().regionTimeMillis() == 0;
    }

    public AuthPolicy policy() {
        return readOrEmpty(layout.policy(), AuthPolicy.parser());
    }

    /** Returns the number of a user's leases. */
    public long leaseCount(String owner) {
        return readOrEmpty(layout.leaseCount(owner), Int64Value.parser()).getValue();
    }

    /** Returns a record, or the default instance of its message if it is absent. */
    private <M> M readOrEmpty(Bytes key, Parser<M> parser) {
        return parse(parser, Objects.requireNonNullElse(storage.get(key), new byte[0]));
    }

    /**
     * Visits the live and ended leases in the unsigned order of their IDs, until the visitor
     * returns false.
     */
    public void scanLeases(long fromId, BiPredicate<Long, LeaseRecord> visitor) {
        storage.scan(
                new KeyRange(layout.lease(fromId), layout.leases().endExclusive()),
                (key, stored) ->
                        visitor.test(
                                layout.idOfLease(key), LeaseRecord.decode(Bytes.wrap(stored))));
    }

    /** Visits the keys of a lease in order, until the visitor returns false. */
    public void scanAttachedKeys(long lease, ByteString from, Predicate<ByteString> visitor) {
        storage.scan(
                layout.attachments(lease, from),
                (key, _) -> visitor.test(layout.keyOfAttachment(key)));
    }

    /** Returns the first key of a lease in a range, or null. An empty end means unbounded. */
    public @Nullable ByteString firstAttachedKey(long lease, ByteString from, ByteString end) {
        KeyRange range =
                end.isEmpty()
                        ? layout.attachments(lease, from)
                        : new KeyRange(
                                layout.attachment(lease, from), layout.attachment(lease, end));
        List<ByteString> first = new ArrayList<>(1);
        storage.scan(
                range,
                (key, _) -> {
                    first.add(layout.keyOfAttachment(key));
                    return false;
                });
        return first.isEmpty() ? null : first.getFirst();
    }

    /** Decodes the entry {@link KeySpaceLayout#state}. */
    public static KeySpaceState parseState(byte[] stored) {
        return parse(KeySpaceState.parser(), stored);
    }

    /** Decodes a stored record. */
    public static <M> M parse(Parser<M> parser, byte[] stored) {
        try {
            return parser.parseFrom(stored); // copies, so that one field does not retain the others
        } catch (InvalidProtocolBufferException e) {
            throw new DataCorruptionException("a record of an etcd key space is corrupt", e);
        }
    }
}
