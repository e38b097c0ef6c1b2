package io.flaredb.etcd.snapshot;

import static io.flaredb.etcd.snapshot.SnapshotFileException.require;

import com.google.common.collect.Iterables;
import com.google.common.collect.Iterators;
import com.google.common.hash.Hasher;
import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import com.google.protobuf.DiscardUnknownFieldsParser;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Parser;
import com.google.protobuf.UnsafeByteOperations;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.SnapshotLease;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.util.Iterator;

/**
 * Reads the current keys and leases of an untrusted snapshot file, in bounded memory. Methods and
 * iterators throw {@link SnapshotFileException}. Not thread-safe.
 */
public final class EtcdSnapshotReader {
    private static final int HASH_BYTES = 32;

    /** Every page size is a multiple of this. */
    private static final int SECTOR_BYTES = 512;

    private static final int CHUNK_BYTES = 64 << 10;
    private static final int SORT_BYTES = 16 << 20;

    private static final Parser<KeyValue> CHANGE =
            DiscardUnknownFieldsParser.wrap(KeyValue.parser());
    private static final Parser<SnapshotLease> LEASE =
            DiscardUnknownFieldsParser.wrap(SnapshotLease.parser());

    private final FileChannel file;
    private final BoltReader database;
    private final LastChangeIndex index;
    private long revision = 1;

    /**
     * Verifies the hash and the history of a file. The caller closes both channels after use.
     *
     * @param scratch an empty file, in which the keys are sorted
     */
    public EtcdSnapshotReader(FileChannel file, FileChannel scratch) throws IOException {
        this(file, scratch, SORT_BYTES);
    }

    EtcdSnapshotReader(FileChannel file, FileChannel scratch, int sortBytes) throws IOException {
        this.file = file;
        long databaseBytes = file.size() - HASH_BYTES;
        verifyHash(databaseBytes);
        database = new BoltReader(file, databaseBytes);
        index = new LastChangeIndex(scratch, sortBytes);
        database.bucket(BackendSchema.CHANGES).forEach(this::addChange);
        // A compaction, even an unfinished one, may have removed the last deletions.
        for (BoltReader.Entry entry : database.bucket(BackendSchema.META)) {
            if (BackendSchema.COMPACTION_KEYS.contains(entry.key())) {
                revision = Math.max(revision, BackendSchema.revisionOf(entry.value()));
            }
        }
    }

    private void verifyHash(long databaseBytes) {
        require(
                databaseBytes > 0 && databaseBytes % SECTOR_BYTES == 0,
                "it does not end with a SHA-256 hash, so it is truncated or was not written by 'etcdctl snapshot save'");
        Hasher hasher = Hashing.sha256().newHasher();
        for (long position = 0; position < databaseBytes; position += CHUNK_BYTES) {
            hasher.putBytes(
                    BoltReader.read(
                            file, position, (int) Math.min(CHUNK_BYTES, databaseBytes - position)));
        }
        require(
                ByteBuffer.wrap(hasher.hash().asBytes())
                        .equals(BoltReader.read(file, databaseBytes, HASH_BYTES)),
                "it is damaged; its SHA-256 hash does not match its content");
    }

    private void addChange(BoltReader.Entry entry) {
        long changed = BackendSchema.revisionOf(entry.key());
        revision = Math.max(revision, changed);
        if (entry.value().isEmpty()) {
            return; // only raises the revision, as after a restore with --bump-revision
        }
        KeyValue change = parse(CHANGE, entry.value());
        boolean isDeletion = BackendSchema.isDeletion(entry.key());
        require(
                !change.getKey().isEmpty()
                        && (isDeletion
                                || (change.getModRevision() == changed
                                        && change.getVersion() > 0
                                        && change.getCreateRevision() > 0
                                        && change.getCreateRevision() <= changed)),
                "a change of revision %d is invalid",
                changed);
        index.add(
                change.getKey(),
                new LastChangeIndex.Location(
                        entry.valuePosition(), entry.value().size(), isDeletion));
    }

    public long revision() {
        return revision;
    }

    /** Returns the keys that exist at {@link #revision}, in key order. */
    public Iterator<KeyValue> keys() {
        return Iterators.transform(
                index.livePuts(),
                put ->
                        parse(
                                CHANGE,
                                UnsafeByteOperations.unsafeWrap(
                                        BoltReader.read(file, put.position(), put.sizeBytes()))));
    }

    /** Returns the leases with their granted TTLs. */
    public Iterable<SnapshotLease> leases() {
        return Iterables.transform(
                database.bucket(BackendSchema.LEASES),
                entry -> {
                    SnapshotLease lease = parse(LEASE, entry.value());
                    require(
                            lease.getId() != 0
                                    && entry.key().equals(BackendSchema.leaseKey(lease.getId()))
                                    && lease.getTtl() > 0
                                    && lease.getTtl() <= KeySpaceLayout.MAX_TTL_SECONDS,
                            "the lease %x is invalid",
                            lease.getId());
                    return lease;
                });
    }

    private static <M> M parse(Parser<M> parser, ByteString encoded) {
        try {
            return parser.parseFrom(encoded);
        } catch (InvalidProtocolBufferException e) {
            throw new SnapshotFileException("it has a malformed record", e);
        }
    }
}
