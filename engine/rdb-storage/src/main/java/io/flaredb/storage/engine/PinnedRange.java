package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.BatchPage;
import io.flaredb.storage.CountPage;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.DeadlineConverter;
import io.flaredb.storage.cas.KeyExpiry;
import java.util.Iterator;
import java.util.List;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A key range as a read snapshot sees it. After a merge it consists of several {@link PinnedView}s,
 * because each region pinned its own. A page never spans two of them.
 *
 * <p>A deadline in a result is the time that was left when its view was pinned. Reads are
 * thread-safe. The owner must not close an instance while deriving another from it.
 */
public final class PinnedRange implements KvView, AutoCloseable {
    private record Part(KeyRange range, PinnedView view, long timeMillis) {
        @Nullable KeyExpiry remaining(@Nullable KeyExpiry expiry) {
            return expiry instanceof KeyExpiry.Deadline deadline
                    ? deadline.rebased(timeMillis, 0)
                    : expiry;
        }

        List<CasEntry> remaining(List<CasEntry> entries) {
            return entries.stream()
                    .map(each ->
                            new CasEntry(
                                    each.key(),
                                    each.version(),
                                    each.value(),
                                    remaining(each.expiry())))
                    .toList();
        }

        /** Returns a copy that must be closed separately. */
        Part shared() {
            return new Part(range, new PinnedView(view), timeMillis);
        }

        /** Returns the keys before the first one of another part. */
        List<Bytes> leading(List<Bytes> keys) {
            return keys.stream().takeWhile(range::contains).toList();
        }
    }

    private final List<Part> parts; // adjacent, in key order

    /** Takes ownership of a view that a region pinned at a region time. */
    public PinnedRange(KeyRange range, PinnedView view, long timeMillis) {
        this(List.of(new Part(range, view, timeMillis)));
    }

    private PinnedRange(List<Part> parts) {
        this.parts = parts;
    }

    /** Returns whether all keys of a range can be read. */
    public boolean covers(KeyRange range) {
        return new KeyRange(
                        parts.getFirst().range().startInclusive(),
                        parts.getLast().range().endExclusive())
                .intersect(range)
                .equals(range);
    }

    /** Returns a range that this one covers. It must be closed separately. */
    public PinnedRange slice(KeyRange range) {
        return new PinnedRange(partsIn(range).stream().map(Part::shared).toList());
    }

    /** Returns the union with the adjacent range on the right. It takes ownership of both. */
    public PinnedRange concat(PinnedRange right) {
        return new PinnedRange(Stream.concat(parts.stream(), right.parts.stream()).toList());
    }

    private static IllegalArgumentException outside(String subject) {
        return new IllegalArgumentException(
                subject
                        + " is not within the range of the snapshot; open a snapshot of a wider range");
    }

    private List<Part> partsIn(KeyRange range) {
        if (!range.isEmpty() && !covers(range)) {
            throw outside(
                    "the range from %s to %s"
                            .formatted(range.startInclusive(), range.endExclusive()));
        }
        return parts.stream()
                .map(part ->
                        new Part(part.range().intersect(range), part.view(), part.timeMillis()))
                .filter(part -> !part.range().isEmpty())
                .toList();
    }

    private Part partOf(Bytes key) {
        return parts.stream()
                .filter(part -> part.range().contains(key))
                .findFirst()
                .orElseThrow(() -> outside("key " + key));
    }

    private Part firstPartOf(List<Bytes> keys) {
        return keys.isEmpty() ? parts.getFirst() : partOf(keys.getFirst());
    }

    @Override
    public @Nullable Bytes get(Bytes key) {
        return partOf(key).view().get(key);
    }

    @Override
    public @Nullable CasValue getVersioned(Bytes key) {
        Part part = partOf(key);
        CasValue found = part.view().getVersioned(key);
        return found == null
                ? null
                : new CasValue(found.version(), found.value(), part.remaining(found.expiry()));
    }

    @Override
    public @Nullable Bytes getLease(Bytes leaseId) {
        Part part = partOf(leaseId);
        Bytes found = part.view().getLease(leaseId);
        return found == null
                ? null
                : DeadlineConverter.mapLeaseDeadline(
                        found, millis -> Math.max(0, millis - part.timeMillis()));
    }

    @Override
    public BatchPage<RawEntry> getAll(List<Bytes> keys, long maxBytes) {
        Part part = firstPartOf(keys);
        return part.view().getAll(part.leading(keys), maxBytes);
    }

    @Override
    public BatchPage<CasEntry> getAllVersioned(List<Bytes> keys, long maxBytes) {
        Part part = firstPartOf(keys);
        BatchPage<CasEntry> page = part.view().getAllVersioned(part.leading(keys), maxBytes);
        return new BatchPage<>(part.remaining(page.entries()), page.keysDone());
    }

    @Override
    public ScanPage<RawEntry> scan(RangeScan scan) {
        return firstPage(scan, (part, clamped) -> part.view().scan(clamped));
    }

    @Override
    public ScanPage<CasEntry> scanVersioned(RangeScan scan) {
        return firstPage(
                scan,
                (part, clamped) -> {
                    ScanPage<CasEntry> page = part.view().scanVersioned(clamped);
                    return new ScanPage<>(part.remaining(page.entries()), page.resumeKey());
                });
    }

    @Override
    public ScanPage<RawEntry> scanExtensions(RangeScan scan) {
        return firstPage(scan, (part, clamped) -> part.view().scanExtensions(clamped));
    }

    private <E> ScanPage<E> firstPage(
            RangeScan scan, BiFunction<Part, RangeScan, ScanPage<E>> reader) {
        List<Part> overlapping = partsIn(scan.range());
        for (Iterator<Part> rest =
                        (scan.reverse() ? overlapping.reversed() : overlapping).iterator();
                rest.hasNext(); ) {
            Part part = rest.next();
            KeyRange range = part.range();
            ScanPage<E> page =
                    reader.apply(
                            part,
                            new RangeScan(
                                    range,
                                    scan.limit(),
                                    scan.maxBytes(),
                                    scan.reverse(),
                                    scan.keysOnly()));
            if (page.resumeKey() != null || !rest.hasNext()) {
                return page;
            }
            if (!page.entries().isEmpty()) {
                return new ScanPage<>(
                        page.entries(),
                        scan.reverse() ? range.startInclusive() : range.endExclusive());
            }
        }
        return new ScanPage<>(List.of(), null);
    }

    @Override
    public CountPage count(KeyRange range, int limit) {
        return firstCount(range, part -> part.view().count(part.range(), limit));
    }

    @Override
    public CountPage countVersioned(KeyRange range, int limit) {
        return firstCount(range, part -> part.view().countVersioned(part.range(), limit));
    }

    private CountPage firstCount(KeyRange range, Function<Part, CountPage> counter) {
        List<Part> overlapping = partsIn(range);
        if (overlapping.isEmpty()) {
            return new CountPage(0, null);
        }
        CountPage page = counter.apply(overlapping.getFirst());
        return page.resumeKey() != null || overlapping.size() == 1
                ? page
                : new CountPage(page.count(), overlapping.getFirst().range().endExclusive());
    }

    @Override
    public void close() {
        parts.forEach(part -> part.view().close());
    }
}
