package io.flaredb.etcd.mvcc;

import com.google.common.collect.Comparators;
import com.google.common.collect.Range;
import com.google.protobuf.ByteString;
import com.google.protobuf.TextFormat;
import com.google.protobuf.UnsafeByteOperations;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.etcd.proto.KeyChangeOrBuilder;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;

/**
 * The storage keys of one key space. Each starts with the namespace's prefix. Numbers are
 * big-endian.
 *
 * <pre>
 * 'a' [lease i64][key]             empty: the key is attached to the lease
 * 'c' [revision i64][ordinal i32]  KeyChange: the history, including small values
 * 'h' [key]                        KeyChange without key and value: the key's last change
 * 'l' [lease i64]                  LeaseRecord
 * 'o' [user]                       Int64Value: the number of the user's leases
 * 'p'                              PendingWrite
 * 's'                              KeySpaceState
 * 'u'                              AuthPolicy: the users and roles
 * 'v' [revision i64][ordinal i32]  a large value
 * </pre>
 */
public record KeySpaceLayout(Namespace namespace) {
    /** The {@link Namespace#type} of etcd key spaces. */
    public static final String TYPE = "etcd";

    private static final byte ATTACHMENT = 'a';
    private static final byte CHANGE = 'c';
    private static final byte HEAD = 'h';
    private static final byte LEASE = 'l';
    private static final byte OWNER = 'o';
    private static final byte PENDING_WRITE = 'p';
    private static final byte STATE = 's';
    private static final byte POLICY = 'u';
    private static final byte VALUE = 'v';

    private static final int MAX_INLINE_VALUE_BYTES = 4_096;

    /** RocksDB keeps keys in memory, in its indexes and in the metadata of each file. */
    public static final int MAX_KEY_BYTES = 16 << 10;

    public static final int MAX_LEASES = 1_000_000;

    /** The limit of etcd for the TTL of a lease. */
    public static final long MAX_TTL_SECONDS = 9_000_000_000L;

    /** The lowest key. As a {@code range_end}, it means that the range has no end. */
    public static final ByteString ZERO_BYTE = ByteString.copyFrom(new byte[1]);

    /** Throws {@link IllegalArgumentException} if a key is too long to be stored. */
    public static void checkKeyLength(ByteString key) {
        if (key.size() > MAX_KEY_BYTES) {
            throw new IllegalArgumentException(
                    "the key that starts with \"%s\" has %d bytes; the maximum is %d"
                            .formatted(
                                    TextFormat.escapeBytes(key.substring(0, 64)),
                                    key.size(),
                                    MAX_KEY_BYTES));
        }
    }

    /** Converts the {@code key} and {@code range_end} of a request. */
    public static KeyRange rangeOf(ByteString key, ByteString rangeEnd) {
        Bytes start = Bytes.wrap(key.toByteArray());
        if (rangeEnd.isEmpty()) {
            return new KeyRange(start, start.next());
        }
        return new KeyRange(
                start,
                rangeEnd.equals(ZERO_BYTE) ? Bytes.EMPTY : Bytes.wrap(rangeEnd.toByteArray()));
    }

    /** Converts a range for Guava's collections. */
    public static Range<Bytes> intervalOf(KeyRange keys) {
        Bytes start = keys.startInclusive();
        return keys.endExclusive().isEmpty()
                ? Range.atLeast(start)
                : Range.closedOpen(start, Comparators.max(start, keys.endExclusive()));
    }

    public Bytes state() {
        return finish(start(STATE, 0));
    }

    public Bytes policy() {
        return finish(start(POLICY, 0));
    }

    public Bytes pendingWrite() {
        return finish(start(PENDING_WRITE, 0));
    }

    public Bytes change(ChangePosition position) {
        return at(CHANGE, position);
    }

    public Bytes value(ChangePosition position) {
        return at(VALUE, position);
    }

    /** A large value is stored apart, so that a search of the history does not read it. */
    public static boolean hasValueRecord(KeyChangeOrBuilder change) {
        return change.getValueSize() > MAX_INLINE_VALUE_BYTES;
    }

    private Bytes at(byte tag, ChangePosition position) {
        return finish(
                start(tag, Long.BYTES + Integer.BYTES)
                        .putLong(position.revision())
                        .putInt(position.ordinal()));
    }

    public Bytes head(ByteString key) {
        ByteBuffer out = start(HEAD, key.size());
        key.copyTo(out);
        return finish(out);
    }

    /** Returns the heads of the keys in a range. */
    public KeyRange heads(KeyRange keys) {
        Bytes first = finish(start(HEAD, 0));
        return new KeyRange(
                first.concat(keys.startInclusive()),
                keys.endExclusive().isEmpty()
                        ? KeyRange.startingWith(first).endExclusive()
                        : first.concat(keys.endExclusive()));
    }

    public ByteString keyOfHead(Bytes head) {
        return suffix(head, 0);
    }

    public Bytes lease(long id) {
        return finish(start(LEASE, Long.BYTES).putLong(id));
    }

    public Bytes leaseCount(String owner) {
        byte[] name = owner.getBytes(StandardCharsets.UTF_8);
        return finish(start(OWNER, name.length).put(name));
    }

    public KeyRange leases() {
        return KeyRange.startingWith(finish(start(LEASE, 0)));
    }

    /** Returns whether a storage key of this key space is that of a lease. */
    public boolean isLease(Bytes stored) {
        return stored.size() == tagIndex() + 1 + Long.BYTES
                && stored.unsafeArray()[tagIndex()] == LEASE;
    }

    /** Returns whether a storage key of this key space is {@link #state}. */
    public boolean isState(Bytes stored) {
        return stored.size() == tagIndex() + 1 && stored.unsafeArray()[tagIndex()] == STATE;
    }

    /** The kinds of records, in key order. */
    public enum Kind {
        ATTACHMENT,
        CHANGE,
        HEAD,
        LEASE,
        OWNER,
        PENDING_WRITE,
        STATE,
        POLICY,
        VALUE,
        UNKNOWN
    }

    /** Classifies a storage key of this key space by its tag and its length. */
    public Kind kindOf(Bytes stored) {
        int restBytes = stored.size() - tagIndex() - 1;
        boolean hasPosition = restBytes == Long.BYTES + Integer.BYTES;
        if (restBytes < 0 || restBytes > Long.BYTES + MAX_KEY_BYTES) {
            return Kind.UNKNOWN;
        }
        return switch (stored.unsafeArray()[tagIndex()]) {
            case ATTACHMENT -> restBytes > Long.BYTES ? Kind.ATTACHMENT : Kind.UNKNOWN;
            case CHANGE -> hasPosition ? Kind.CHANGE : Kind.UNKNOWN;
            case HEAD -> restBytes > 0 && restBytes <= MAX_KEY_BYTES ? Kind.HEAD : Kind.UNKNOWN;
            case LEASE -> isLease(stored) ? Kind.LEASE : Kind.UNKNOWN;
            case OWNER -> Kind.OWNER;
            case PENDING_WRITE -> restBytes == 0 ? Kind.PENDING_WRITE : Kind.UNKNOWN;
            case STATE -> isState(stored) ? Kind.STATE : Kind.UNKNOWN;
            case POLICY -> restBytes == 0 ? Kind.POLICY : Kind.UNKNOWN;
            case VALUE -> hasPosition ? Kind.VALUE : Kind.UNKNOWN;
            default -> Kind.UNKNOWN;
        };
    }

    /** Returns the storage key of the change to which a large value belongs. */
    public Bytes changeOfValue(Bytes value) {
        return finish(
                start(CHANGE, Long.BYTES + Integer.BYTES)
                        .put(suffix(value, 0).asReadOnlyByteBuffer()));
    }

    /** Returns the lease in the storage key of a lease or an attachment. */
    public long idOfLease(Bytes lease) {
        return ByteBuffer.wrap(lease.unsafeArray()).getLong(tagIndex() + 1);
    }

    public Bytes attachment(long lease, ByteString key) {
        ByteBuffer out = start(ATTACHMENT, Long.BYTES + key.size()).putLong(lease);
        key.copyTo(out);
        return finish(out);
    }

    public KeyRange attachments(long lease, ByteString fromKey) {
        return new KeyRange(
                attachment(lease, fromKey),
                KeyRange.startingWith(attachment(lease, ByteString.EMPTY)).endExclusive());
    }

    public ByteString keyOfAttachment(Bytes attachment) {
        return suffix(attachment, Long.BYTES);
    }

    private int tagIndex() {
        return namespace.prefix().size();
    }

    private ByteString suffix(Bytes stored, int skippedBytes) {
        int start = tagIndex() + 1 + skippedBytes;
        return UnsafeByteOperations.unsafeWrap(stored.unsafeArray(), start, stored.size() - start);
    }

    private ByteBuffer start(byte tag, int restBytes) {
        return ByteBuffer.allocate(tagIndex() + 1 + restBytes)
                .put(namespace.prefix().unsafeArray())
                .put(tag);
    }

    @SuppressWarnings("ByteBufferBackingArray") // start() has allocated the buffer
    private static Bytes finish(ByteBuffer key) {
        return Bytes.wrap(key.array());
    }
}
