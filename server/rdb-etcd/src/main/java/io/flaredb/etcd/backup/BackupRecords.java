package io.flaredb.etcd.backup;

import static com.google.common.base.Preconditions.checkArgument;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import com.google.protobuf.Int64Value;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.flaredb.bytes.Bytes;
import io.flaredb.etcd.auth.Passwords;
import io.flaredb.etcd.auth.PolicyValidator;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.proto.AuthPolicy;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.PendingWrite;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.User;
import io.flaredb.kv.lease.LeaseRecord;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RawEntry;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Selects the records of a key space for a backup, and checks and converts each one for a restore.
 *
 * <p>A restore compacts the history, so a backup has only the last change of each key. Its heads
 * and its changes are therefore equal sets, which {@link EtcdBackupCheck} relies on.
 */
public record BackupRecords(KeySpaceLayout layout) {
    /** Above the revisions of any import, and far from an overflow. */
    private static final long MAX_REVISION = 3L << 61;

    /** Returns false for a superseded change and for its value. */
    public boolean isBackedUp(RawEntry entry, Function<Bytes, @Nullable Bytes> snapshot) {
        KeySpaceLayout.Kind kind = layout.kindOf(entry.key());
        if (kind == KeySpaceLayout.Kind.VALUE) {
            Bytes change = snapshot.apply(layout.changeOfValue(entry.key()));
            return change != null && isLast(change, snapshot);
        }
        return kind != KeySpaceLayout.Kind.CHANGE || isLast(entry.value(), snapshot);
    }

    private boolean isLast(Bytes stored, Function<Bytes, @Nullable Bytes> snapshot) {
        KeyChange change = parse(KeyChange.parser(), stored);
        Bytes head = snapshot.apply(layout.head(change.getKey()));
        return head != null
                && ChangePosition.of(parse(KeyChange.parser(), head))
                        .equals(ChangePosition.of(change));
    }

    /**
     * Replaces the key that signs tokens with its hash. The format requires a key, and a constant
     * would be a known key in a release that restores it unchanged. The repetitions of passwords
     * are left out, because a restore ends all tokens.
     */
    public Bytes backedUpValue(RawEntry entry) {
        return editPolicy(
                entry,
                policy -> {
                    policy.getUsersBuilderList().forEach(User.Builder::clearRepetitionVersion);
                    replaceTokenKey(
                            policy,
                            key ->
                                    ByteString.copyFrom(
                                            Hashing.sha256()
                                                    .hashBytes(key.toByteArray())
                                                    .asBytes()));
                });
    }

    /** Replaces the key that signs tokens with one that no reader of the backup knows. */
    public Bytes withNewTokenKey(RawEntry entry) {
        try {
            return editPolicy(entry, policy -> replaceTokenKey(policy, _ -> Passwords.newKey()));
        } catch (DataCorruptionException _) {
            return entry.value(); // restoredValue rejects it
        }
    }

    private Bytes editPolicy(RawEntry entry, Consumer<AuthPolicy.Builder> edit) {
        if (!entry.key().equals(layout.policy())) {
            return entry.value();
        }
        AuthPolicy.Builder policy = parse(AuthPolicy.parser(), entry.value()).toBuilder();
        edit.accept(policy);
        return encode(policy);
    }

    private static void replaceTokenKey(
            AuthPolicy.Builder policy, UnaryOperator<ByteString> replacement) {
        if (!policy.getTokenKey().isEmpty()) {
            policy.setTokenKey(replacement.apply(policy.getTokenKey()));
        }
    }

    /**
     * Returns the value that a restore stores.
     *
     * @throws IllegalArgumentException if the record is invalid regardless of the other records
     */
    public Bytes restoredValue(Bytes key, Bytes value) {
        try {
            return switch (layout.kindOf(key)) {
                case ATTACHMENT, VALUE -> value;
                case CHANGE -> restoredChange(key, parse(KeyChange.parser(), value));
                case HEAD -> withoutHistory(parse(KeyChange.parser(), value));
                case LEASE -> restoredLease(LeaseRecord.decode(value));
                case OWNER -> {
                    checkArgument(
                            parse(Int64Value.parser(), value).getValue() > 0,
                            "a user's number of leases is not positive");
                    yield value;
                }
                case PENDING_WRITE -> restoredWrite(parse(PendingWrite.parser(), value));
                case STATE -> restoredState(parse(KeySpaceState.parser(), value));
                case POLICY -> {
                    PolicyValidator.check(
                            parse(AuthPolicy.parser(), value), PolicyValidator.MAX_STORED_BYTES);
                    yield value;
                }
                case UNKNOWN -> throw new IllegalArgumentException("its key is unknown");
            };
        } catch (DataCorruptionException | IllegalArgumentException e) {
            // This must not stop the store.
            throw new IllegalArgumentException(
                    "the backup has an invalid record of the %s: %s"
                            .formatted(layout.namespace(), e.getMessage()),
                    e);
        }
    }

    private Bytes restoredChange(Bytes key, KeyChange change) {
        checkArgument(
                key.equals(layout.change(ChangePosition.of(change))),
                "a change is stored at another position than its own");
        checkArgument(
                change.getValue().size()
                        == (KeySpaceLayout.hasValueRecord(change) ? 0 : change.getValueSize()),
                "the value of a change does not have the stated size");
        return withoutHistory(change);
    }

    /** A read or a sweep would follow the links to changes that the backup does not have. */
    private static Bytes withoutHistory(KeyChange change) {
        checkArgument(
                change.getRevision() > 0
                        && change.getOrdinal() >= 0
                        && change.getVersion() >= 0
                        && change.getValueSize() >= 0,
                "a change has a negative number or no revision");
        checkArgument(
                change.getVersion() > 0 || (change.getLease() == 0 && change.getValueSize() == 0),
                "a deletion has a lease or a value");
        return encode(
                change.toBuilder()
                        .clearPreviousRevision()
                        .clearPreviousOrdinal()
                        .clearPreviousHasValueRecord()
                        .clearSkipRevision()
                        .clearSkipOrdinal()
                        .clearSkipDistance());
    }

    /** The TTL starts again when the key space serves. */
    private static Bytes restoredLease(LeaseRecord lease) {
        checkArgument(
                lease.ttlMillis() <= TimeUnit.SECONDS.toMillis(KeySpaceLayout.MAX_TTL_SECONDS),
                "the TTL of a lease is %s ms; the maximum is %s s",
                lease.ttlMillis(),
                KeySpaceLayout.MAX_TTL_SECONDS);
        return (MvccReader.hasEnded(lease) ? lease : lease.withDeadline(MvccReader.NOT_STARTED))
                .encode();
    }

    /** The restored key space has no tombstones that the deletion of a lease would have to skip. */
    private static Bytes restoredWrite(PendingWrite write) {
        checkArgument(write.getOrdinal() >= 0, "the pending write has a negative ordinal");
        for (RequestOp operation : write.getOperationsList()) {
            checkArgument(
                    operation.hasRequestDeleteRange()
                            || !operation.getRequestPut().getKey().isEmpty(),
                    "a pending operation is neither a deletion nor the put of a key");
            KeySpaceLayout.checkKeyLength(operation.getRequestPut().getKey());
        }
        return encode(write.toBuilder().clearNextKey());
    }

    /** The sweep deletes the deletions, which the new version base compacts. */
    private static Bytes restoredState(KeySpaceState state) {
        PolicyValidator.checkCounters(state);
        long revision = state.getRevision();
        checkRange("revision", revision, 1, MAX_REVISION);
        checkRange("import_revision", state.getImportRevision(), 0, revision);
        checkRange("sweep_revision", state.getSweepRevision(), 0, revision);
        checkRange("sweep_target", state.getSweepTarget(), 0, revision);
        boolean isPending = MvccReader.hasPendingWrite(state);
        checkRange(
                "write_revision",
                state.getWriteRevision(),
                isPending ? state.getImportRevision() + 1 : 0,
                isPending ? revision + 1 : 0);
        return encode(
                state.toBuilder()
                        .setCompactRevision(revision)
                        .setSweepDeadlineMs(1)
                        .clearWritePauseEndMs()
                        .setWriteStartMs(isPending ? 1 : 0));
    }

    private static void checkRange(String name, long value, long min, long max) {
        checkArgument(
                value >= min && value <= max,
                "%s is %s; it must be between %s and %s",
                name,
                value,
                min,
                max);
    }

    static <M> M parse(Parser<M> parser, Bytes stored) {
        return MvccReader.parse(parser, stored.unsafeArray());
    }

    private static Bytes encode(Message.Builder record) {
        return Bytes.wrap(record.build().toByteArray());
    }
}
