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
import io.flaredb.etcd.auth.PolicyValidator;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.proto.AuthPolicy;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.Role;
import io.flaredb.etcd.proto.SnapshotLease;
import io.flaredb.etcd.proto.User;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.function.Function;

/**
 * Reads the current keys, leases, users and roles of an untrusted snapshot file, in bounded memory.
 * Methods and iterators throw {@link SnapshotFileException}. Not thread-safe.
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
    private static final Parser<User> USER = DiscardUnknownFieldsParser.wrap(User.parser());
    private static final Parser<Role> ROLE = DiscardUnknownFieldsParser.wrap(Role.parser());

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
                                    && entry.key().equals(BackendSchema.encode(lease.getId()))
                                    && lease.getTtl() > 0
                                    && lease.getTtl() <= KeySpaceLayout.MAX_TTL_SECONDS,
                            "the lease %x is invalid",
                            lease.getId());
                    return lease;
                });
    }

    /** Returns the users and roles, which are not validated, and have no token key. */
    public AuthPolicy.Builder policy() {
        AuthPolicy.Builder policy = AuthPolicy.newBuilder();
        for (BoltReader.Entry entry : database.bucket(BackendSchema.AUTH)) {
            ByteString value = entry.value();
            if (entry.key().equals(BackendSchema.AUTH_ENABLED)) {
                policy.setEnabled(!value.equals(BackendSchema.encode(false)));
            } else if (entry.key().equals(BackendSchema.AUTH_REVISION)) {
                require(
                        value.size() == Long.BYTES && value.byteAt(0) >= 0,
                        "its auth revision is malformed");
                policy.setRevision(Math.max(0, value.asReadOnlyByteBuffer().getLong() - 1));
            }
        }
        for (User user : readNamed(BackendSchema.USERS, USER, User::getNameBytes)) {
            policy.addUsers(user.toBuilder().clearPasswordVersion().clearRepetitionVersion());
        }
        return policy.addAllRoles(readNamed(BackendSchema.ROLES, ROLE, Role::getNameBytes));
    }

    private <M> List<M> readNamed(String bucket, Parser<M> parser, Function<M, ByteString> nameOf) {
        List<M> records = new ArrayList<>();
        long sizeBytes = 0;
        for (BoltReader.Entry entry : database.bucket(bucket)) {
            sizeBytes += entry.value().size();
            require(
                    sizeBytes <= PolicyValidator.MAX_BYTES,
                    "its users and roles exceed the maximum of %d bytes",
                    PolicyValidator.MAX_BYTES);
            records.add(parse(parser, entry.value()));
            require(
                    nameOf.apply(records.getLast()).equals(entry.key()),
                    "a user or role is stored under another name");
        }
        return records;
    }

    private static <M> M parse(Parser<M> parser, ByteString encoded) {
        try {
            return parser.parseFrom(encoded);
        } catch (InvalidProtocolBufferException e) {
            throw new SnapshotFileException("it has a malformed record", e);
        }
    }
}
