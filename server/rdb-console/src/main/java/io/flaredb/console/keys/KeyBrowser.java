package io.flaredb.console.keys;

import com.google.common.collect.FluentIterable;
import com.google.common.collect.Iterables;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.rpc.auth.KeyAccess;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Lists and reads the CAS keys or the raw keys. */
public final class KeyBrowser implements KeyTree.KeySource {
    static final int PAGE_KEYS = 50;

    /** After this many bytes of values, the rest of a page is listed without values. */
    public static final int PAGE_VALUE_BYTES = 1 << 20;

    private final ConsoleUser user;
    private final boolean raw;

    public KeyBrowser(ConsoleUser user, boolean raw) {
        this.user = user;
        this.raw = raw;
    }

    /**
     * A key. The version is 0 for a raw key, and the value is null if it was not read.
     *
     * @param ofLock whether the lease is that of a holder or a waiter of a lock or an election
     */
    public record Row(
            Bytes key,
            long version,
            @Nullable ValueExcerpt value,
            Optional<Duration> ttl,
            Optional<LeaseId> lease,
            boolean ofLock,
            boolean writable)
            implements KeyTree.Leaf {}

    /** Consecutive keys, and the first key of the next page if there is one. */
    public record Listing(List<Row> rows, @Nullable Bytes next) {}

    /** Returns the first page of the keys in a range that the user may read. */
    public Listing list(KeyRange range) {
        List<Row> rows = new ArrayList<>();
        long valueBytes = 0;
        for (VersionedEntry entry : scan(range, PAGE_KEYS + 1, false)) {
            rows.add(row(entry, ValueExcerpt.preview(entry.value())));
            valueBytes += entry.value().size();
            if (valueBytes >= PAGE_VALUE_BYTES) {
                KeyRange rest = new KeyRange(entry.key().next(), range.endExclusive());
                scan(rest, PAGE_KEYS + 1 - rows.size(), true)
                        .forEach(key -> rows.add(row(key, null)));
                break;
            }
        }
        Bytes next = rows.size() > PAGE_KEYS ? rows.removeLast().key() : null;
        return new Listing(rows, next);
    }

    /**
     * Returns the first key of the page that ends with a range, or an empty result if that is the
     * first page.
     */
    public Optional<Bytes> previousPage(KeyRange preceding) {
        List<Bytes> keys = lastKeys(preceding, PAGE_KEYS + 1);
        return keys.size() > PAGE_KEYS ? Optional.of(keys.get(PAGE_KEYS - 1)) : Optional.empty();
    }

    /** Returns the last keys in a range that the user may read, in descending order. */
    List<Bytes> lastKeys(KeyRange range, int limit) {
        ScanOptions options =
                ScanOptions.DEFAULT.withLimit(limit).withKeysOnly(true).withReverse(true);
        return FluentIterable.from(user.readable(range).reversed())
                .transformAndConcat(part -> scanPart(part, options))
                .limit(limit)
                .transform(VersionedEntry::key)
                .toList();
    }

    @Override
    public Optional<Row> first(KeyRange range, boolean keysOnly) {
        return Optional.ofNullable(Iterables.getFirst(scan(range, 1, keysOnly), null))
                .map(entry -> row(entry, keysOnly ? null : ValueExcerpt.preview(entry.value())));
    }

    public Optional<Row> get(Bytes key) {
        Optional<VersionedEntry> found =
                raw
                        ? user.db().raw().get(key).map(value -> new VersionedEntry(key, 0, value))
                        : user.db()
                                .cas()
                                .get(key)
                                .map(value ->
                                        new VersionedEntry(
                                                key,
                                                value.version(),
                                                value.value(),
                                                value.ttl(),
                                                value.lease()));
        return found.map(entry -> row(entry, ValueExcerpt.forEditor(entry.value())));
    }

    /** Lazily scans the readable parts of a range. */
    Iterable<VersionedEntry> scan(KeyRange range, int limit, boolean keysOnly) {
        ScanOptions options = ScanOptions.DEFAULT.withLimit(limit).withKeysOnly(keysOnly);
        return Iterables.limit(
                Iterables.concat(
                        Iterables.transform(user.readable(range), part -> scanPart(part, options))),
                limit);
    }

    private Iterable<VersionedEntry> scanPart(KeyRange range, ScanOptions options) {
        return raw
                ? Iterables.transform(
                        user.db().raw().scan(range, options),
                        entry -> new VersionedEntry(entry.key(), 0, entry.value()))
                : user.db().cas().scan(range, options);
    }

    private Row row(VersionedEntry entry, @Nullable ValueExcerpt value) {
        return new Row(
                entry.key(),
                entry.version(),
                value,
                entry.ttl(),
                entry.lease(),
                entry.lease().filter(LeaseId::isOfLock).isPresent(),
                user.privileges().allows(KeyAccess.WRITE, entry.key()));
    }

    public boolean isRaw() {
        return raw;
    }
}
