package io.flaredb.client.internal.backups;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.KeyValue;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.backup.BackupOptions;
import io.flaredb.client.backup.BackupProgress;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.snapshot.Snapshot;
import io.flaredb.proto.backup.BackupManifest;
import io.flaredb.proto.kv.BackupEntry;
import io.flaredb.proto.kv.ExportExtensionsResponse;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * Reads all keys of a snapshot at a limited rate, and counts them in the manifest. Not thread-safe.
 */
final class SnapshotCopier {
    /** Several renewals in a row may fail before the snapshot expires. */
    private static final long RENEWAL_MILLIS = Snapshot.DEFAULT_LIFETIME.toMillis() / 10;

    /** How much of a stall the copier may make up for at full speed. */
    private static final long MAX_BURST_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

    private final BackupRpcs cluster;
    private final Snapshot snapshot;
    private final DeltaWriter out;
    private final BackupManifest.Builder manifest;
    private final BackupOptions options;
    private long totalKeys;
    private long copiedKeys;
    private long dueNanos; // when the rate limit allows the bytes that have been read

    SnapshotCopier(
            BackupRpcs cluster,
            Snapshot snapshot,
            DeltaWriter out,
            BackupManifest.Builder manifest,
            BackupOptions options) {
        this.cluster = cluster;
        this.snapshot = snapshot;
        this.out = out;
        this.manifest = manifest;
        this.options = options;
    }

    void run() throws IOException {
        ScheduledExecutorService renewer =
                Executors.newSingleThreadScheduledExecutor(
                        task -> new Thread(task, "flaredb-backup-renewer"));
        try {
            renewer.scheduleWithFixedDelay(
                    snapshot::renewAsync, RENEWAL_MILLIS, RENEWAL_MILLIS, TimeUnit.MILLISECONDS);
            copy();
        } finally {
            renewer.shutdownNow();
        }
    }

    private void copy() throws IOException {
        if (options.progress() != BackupProgress.NONE) {
            totalKeys = snapshot.raw().count(KeyRange.ALL) + snapshot.count(KeyRange.ALL);
            cluster.extensionPages(snapshot.timestamp(), true)
                    .forEach(page -> totalKeys += page.getCount());
        }
        dueNanos = System.nanoTime();
        for (KeyValue entry : snapshot.raw().scan(KeyRange.ALL)) {
            add(entryOf(entry.key(), entry.value()).build());
            onRead(entry.key().size() + entry.value().size());
        }
        for (VersionedEntry entry : snapshot.scanWithLeaseTtls(KeyRange.ALL)) {
            if (entry.lease().filter(LeaseId::isOfLock).isPresent()) {
                manifest.setLeasedKeys(manifest.getLeasedKeys() + 1);
            } else {
                add(
                        entryOf(entry.key(), entry.value())
                                .setVersion(entry.version())
                                .setTtlMs(
                                        entry.ttl().map(SnapshotCopier::validTtlMillis).orElse(0L))
                                .build());
            }
            onRead(entry.key().size() + entry.value().size());
        }
        copyExtensions();
        out.finish();
    }

    private void copyExtensions() throws IOException {
        for (ExportExtensionsResponse page : cluster.extensionPages(snapshot.timestamp(), false)) {
            copiedKeys += page.getCount() - page.getEntriesCount(); // the store has omitted these
            for (BackupEntry entry : page.getEntriesList()) {
                add(entry);
                onRead(ChainReader.sizeOf(entry));
            }
        }
    }

    /** A key that is about to expire reports 0, which would make it permanent. */
    private static long validTtlMillis(Duration remaining) {
        return Math.max(
                ExpiryLimits.MIN_KEY_TTL_MS,
                Math.min(remaining.toMillis(), ExpiryLimits.MAX_TTL_MS));
    }

    private static BackupEntry.Builder entryOf(Bytes key, Bytes value) {
        return BackupEntry.newBuilder()
                .setKey(KvMessageMapper.toProto(key))
                .setValue(KvMessageMapper.toProto(value));
    }

    private void add(BackupEntry entry) throws IOException {
        out.add(entry);
        EntryTally.add(manifest, entry);
    }

    private void onRead(int sizeBytes) {
        options.progress().onProgress(BackupProgress.Stage.COPY, ++copiedKeys, totalKeys);
        long now = System.nanoTime();
        long waitNanos =
                Math.max(dueNanos - now, -MAX_BURST_NANOS)
                        + TimeUnit.SECONDS.toNanos(sizeBytes) / options.rateLimit();
        dueNanos = now + waitNanos;
        for (; waitNanos > 0; waitNanos = dueNanos - System.nanoTime()) {
            LockSupport.parkNanos(waitNanos);
            if (Thread.currentThread().isInterrupted()) {
                throw new UnavailableException("the backup was interrupted");
            }
        }
    }
}
