package io.flaredb.client.internal.snapshot;

import com.google.common.collect.AbstractIterator;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.internal.blocking.FutureWaiter;
import io.flaredb.client.internal.operation.LeaseRequests;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.snapshot.SnapshotLostException;
import io.flaredb.proto.kv.LeaseStatus;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * Adds the remaining time of their leases to the entries of a snapshot's scan. It holds one batch
 * of entries, and reads their leases with one request per region.
 *
 * <p>It reads the leases from the snapshot too. All keys of a lease therefore get the same time,
 * even if the lease is renewed or ends during the scan. Not thread-safe.
 */
final class LeaseTtlIterator extends AbstractIterator<VersionedEntry> {
    private static final int BATCH_BYTES = 1 << 20;

    private final Iterator<VersionedEntry> entries;
    private final KeyRange snapshotRange;
    private final KvSender pinned;
    private final KvSender current;
    private final OperationRunner runner;
    private Iterator<VersionedEntry> batch = Collections.emptyIterator();

    LeaseTtlIterator(
            Iterator<VersionedEntry> entries,
            KeyRange snapshotRange,
            KvSender pinned,
            KvSender current,
            OperationRunner runner) {
        this.entries = entries;
        this.snapshotRange = snapshotRange;
        this.pinned = pinned;
        this.current = current;
        this.runner = runner;
    }

    @Override
    protected @Nullable VersionedEntry computeNext() {
        if (!batch.hasNext()) {
            if (!entries.hasNext()) {
                return endOfData();
            }
            VersionedEntry next = entries.next();
            if (leaseToRead(next).isEmpty()) {
                return next;
            }
            batch = readBatchFrom(next).iterator();
        }
        return batch.next();
    }

    private List<VersionedEntry> readBatchFrom(VersionedEntry first) {
        List<VersionedEntry> read = new ArrayList<>(List.of(first));
        long bytes = sizeOf(first);
        while (bytes < BATCH_BYTES
                && read.size() < SizeLimits.MAX_BATCH_ENTRIES
                && entries.hasNext()) {
            read.add(entries.next());
            bytes += sizeOf(read.getLast());
        }
        Map<Bytes, LeaseStatus> leases =
                readLeases(
                        read.stream()
                                .flatMap(entry -> leaseToRead(entry).stream())
                                .distinct()
                                .toList());
        read.replaceAll(entry ->
                leaseToRead(entry)
                        .map(leases::get)
                        .map(lease -> withTtl(entry, lease))
                        .orElse(entry));
        return read;
    }

    private Map<Bytes, LeaseStatus> readLeases(List<Bytes> ids) {
        if (!snapshotRange.equals(KeyRange.ALL)) {
            throw new InvalidRequestException(
                    "a key is attached to a lease, which a snapshot of a range cannot read; open a snapshot of all keys");
        }
        try {
            return readLeases(pinned, ids);
        } catch (SnapshotLostException e) {
            throw e;
        } catch (InvalidRequestException _) { // a store of ea00fd29 reads only current leases
            return readCurrentLeases(ids);
        }
    }

    /** Fails if a lease has ended, because its keys may have had years left in the snapshot. */
    private Map<Bytes, LeaseStatus> readCurrentLeases(List<Bytes> ids) {
        Map<Bytes, LeaseStatus> leases = readLeases(current, ids);
        leases.forEach((id, lease) -> {
            if (lease.getTtlMs() == 0) {
                throw new UnavailableException(
                        "lease %s has ended while its keys were being copied, and a store of an earlier release cannot read it from the snapshot; try again, or upgrade all nodes"
                                .formatted(new LeaseId(id)));
            }
        });
        return leases;
    }

    private Map<Bytes, LeaseStatus> readLeases(KvSender kv, List<Bytes> ids) {
        Map<Bytes, LeaseStatus> leases = new ConcurrentHashMap<>();
        FutureWaiter.read(
                runner.start(deadline ->
                        new LeaseRequests(kv, deadline)
                                .get(ids, /* withKeyRanges= */ false, leases::put)));
        return leases;
    }

    private static Optional<Bytes> leaseToRead(VersionedEntry entry) {
        return entry.lease().filter(lease -> !lease.isOfLock()).map(LeaseId::bytes);
    }

    private static VersionedEntry withTtl(VersionedEntry entry, LeaseStatus lease) {
        return new VersionedEntry(
                entry.key(),
                entry.version(),
                entry.value(),
                Optional.of(Duration.ofMillis(lease.getRemainingMs())),
                entry.lease());
    }

    private static int sizeOf(VersionedEntry entry) {
        return entry.key().size() + entry.value().size();
    }
}
