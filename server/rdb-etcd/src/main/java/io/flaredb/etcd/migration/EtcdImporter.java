package io.flaredb.etcd.migration;

import com.google.common.collect.Iterables;
import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.factory.ExtensionClient;
import io.flaredb.etcd.mvcc.Payloads;
import io.flaredb.etcd.proto.AuthPolicy;
import io.flaredb.etcd.proto.ImportStep;
import io.flaredb.etcd.proto.ImportedKeys;
import io.flaredb.etcd.proto.ImportedLeases;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.snapshot.SnapshotFileException;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;

/**
 * Copies a snapshot of an etcd into an untouched key space, and compares the two before the key
 * space serves. Not thread-safe.
 */
public final class EtcdImporter {

    private static final int STEP_BYTES = 512 << 10;
    private static final int STEP_ENTRIES = 2_048;
    private static final int SHOWN_KEY_BYTES = 100;

    /** The two passes over the keys. */
    public enum Pass {
        COPY,
        VERIFY
    }

    /** Receives the number of processed keys, on the thread of the import. */
    @FunctionalInterface
    public interface Progress {
        void onProgress(Pass pass, long keys, long totalKeys);
    }

    /**
     * A finished import.
     *
     * @param dataBytes the size of the keys and values
     * @param endedLeases the leases to which keys refer, but which the snapshot lacks
     */
    public record Summary(
            long revision,
            long keys,
            long dataBytes,
            long leases,
            long endedLeases,
            int users,
            int roles,
            boolean isAuthEnabled) {}

    private final SnapshotFileSource source;
    private final ImportTarget target;
    private final long totalKeys;
    private final Progress progress;
    private int copiedKeys;
    private long dataBytes;

    private EtcdImporter(SnapshotFileSource source, ImportTarget target, Progress progress) {
        this.source = source;
        this.target = target;
        this.totalKeys = source.keyCount();
        this.progress = progress;
    }

    /**
     * Runs an import. After a failure, the key space may reject requests until another succeeds.
     *
     * @param leaseOwner the user that may renew the leases, in addition to administrators; may be
     *     empty
     * @throws FlareDbException if the source or the cluster fails, or the key space is in use
     */
    public static Summary run(
            SnapshotFileSource source,
            FlareDb db,
            Namespace keySpace,
            String leaseOwner,
            Progress progress) {
        var target =
                new ImportTarget(
                        ExtensionClient.of(db),
                        keySpace,
                        new SecureRandom().nextLong(1, Long.MAX_VALUE),
                        source.revision());
        target.send(ImportStep.newBuilder().setBegin(true));
        try {
            return new EtcdImporter(source, target, progress).complete(leaseOwner);
        } catch (UnavailableException e) {
            throw new UnavailableException(unfinished(e, keySpace), e);
        } catch (RequestRejectedException | SnapshotFileException e) {
            throw new RequestRejectedException(unfinished(e, keySpace));
        }
    }

    private static String unfinished(RuntimeException cause, Namespace keySpace) {
        return "%s. The %s rejects requests until an import finishes"
                .formatted(cause.getMessage(), keySpace);
    }

    private Summary complete(String owner) {
        Iterable<LeaseGrantRequest> leases = source.leases();
        for (List<LeaseGrantRequest> group : Iterables.partition(leases, STEP_ENTRIES)) {
            target.send(
                    ImportStep.newBuilder()
                            .setLeases(
                                    ImportedLeases.newBuilder()
                                            .addAllLeases(group)
                                            .setOwner(owner)));
        }
        copyKeys();
        verifyLeases(leases);
        verifyKeys();
        AuthPolicy policy = source.policy();
        KeySpaceState state = target.send(ImportStep.newBuilder().setFinish(policy));
        int leaseCount = Iterables.size(leases);
        return new Summary(
                target.revision(),
                copiedKeys,
                dataBytes,
                leaseCount,
                state.getLeaseCount() - leaseCount,
                policy.getUsersCount(),
                policy.getRolesCount(),
                state.getAuthEnabled());
    }

    private void copyKeys() {
        List<KeyValue> batch = new ArrayList<>();
        long batchBytes = 0;
        progress.onProgress(Pass.COPY, 0, totalKeys);
        for (Iterator<KeyValue> keys = source.keys(); keys.hasNext(); ) {
            KeyValue entry = keys.next();
            int sizeBytes = checkedSizeOf(entry);
            if (batchBytes + sizeBytes > STEP_BYTES || batch.size() == STEP_ENTRIES) {
                flush(batch);
                batchBytes = 0;
            }
            batch.add(entry);
            batchBytes += sizeBytes;
            dataBytes += sizeBytes;
        }
        flush(batch);
    }

    /** Returns the size of a key and its value, or throws if they are too large. */
    static int checkedSizeOf(KeyValue entry) {
        int sizeBytes = entry.getKey().size() + entry.getValue().size();
        if (sizeBytes > Payloads.MAX_WRITE_BYTES) {
            throw new RequestRejectedException(
                    "key %s and its value are %d bytes; the maximum is %d"
                            .formatted(describe(entry), sizeBytes, Payloads.MAX_WRITE_BYTES));
        }
        return sizeBytes;
    }

    private void flush(List<KeyValue> batch) {
        if (!batch.isEmpty()) {
            target.send(
                    ImportStep.newBuilder()
                            .setKeys(
                                    ImportedKeys.newBuilder()
                                            .addAllKvs(batch)
                                            .setFirstOrdinal(copiedKeys)));
            copiedKeys += batch.size();
            batch.clear();
            progress.onProgress(Pass.COPY, copiedKeys, totalKeys);
        }
    }

    private void verifyLeases(Iterable<LeaseGrantRequest> leases) {
        for (List<LeaseGrantRequest> group : Iterables.partition(leases, STEP_ENTRIES)) {
            if (!target.ttls(Lists.transform(group, LeaseGrantRequest::getID))
                    .equals(Lists.transform(group, LeaseGrantRequest::getTTL))) {
                throw new RequestRejectedException(
                        "the leases of the copy differ from those of the source");
            }
        }
    }

    private void verifyKeys() {
        Iterator<KeyValue> copies = target.keys();
        long verified = 0;
        for (Iterator<KeyValue> originals = source.keys(); originals.hasNext(); ) {
            KeyValue original = originals.next();
            if (!copies.hasNext() || !copies.next().equals(original)) {
                throw new RequestRejectedException(
                        "the copy differs from the source at key " + describe(original));
            }
            progress.onProgress(Pass.VERIFY, ++verified, totalKeys);
        }
        if (copies.hasNext() || verified != totalKeys) {
            throw new RequestRejectedException(
                    "the copy has %d keys, but the source has counted %d and returned %d"
                            .formatted(copiedKeys, totalKeys, verified));
        }
    }

    private static Bytes describe(KeyValue entry) {
        ByteString key = entry.getKey();
        return Bytes.wrap(key.substring(0, Math.min(key.size(), SHOWN_KEY_BYTES)).toByteArray());
    }
}
