package io.flaredb.console.keys;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Lists one level of the tree that the byte {@code /} forms from the keys. Each child costs one
 * seek, however many keys it contains.
 */
public final class KeyTree {
    private static final byte SEPARATOR = '/';

    /** The description of a key. */
    public interface Leaf {
        Bytes key();

        /** Returns null if the value was not read. */
        @Nullable ValueExcerpt value();
    }

    /** A key space, as one user sees it. */
    @FunctionalInterface
    public interface KeySource {
        /** Returns the first key in a range that the user may read, without reading the others. */
        Optional<? extends Leaf> first(KeyRange range, boolean keysOnly);
    }

    /**
     * A key, or a directory: a prefix that ends with the separator.
     *
     * @param leaf null for a directory
     */
    public record Child(Bytes key, @Nullable Leaf leaf) {}

    /** Consecutive children, and the first child of the next page if there is one. */
    public record ChildPage(List<Child> rows, @Nullable Bytes next) {}

    private KeyTree() {}

    /**
     * Returns the first page of the children of a prefix. A directory appears only if the user may
     * read a key in it.
     *
     * @param range the keys with the prefix, or a final part of them
     */
    public static ChildPage children(KeySource source, Bytes prefix, KeyRange range) {
        List<Child> rows = new ArrayList<>();
        long valueBytes = 0;
        for (KeyRange rest = range; !rest.isEmpty(); ) {
            boolean isFull = rows.size() == KeyBrowser.PAGE_KEYS;
            Leaf first =
                    source.first(rest, isFull || valueBytes >= KeyBrowser.PAGE_VALUE_BYTES)
                            .orElse(null);
            if (first == null) {
                break;
            }
            Bytes directory = directoryOf(first.key(), prefix);
            Child child =
                    directory == null ? new Child(first.key(), first) : new Child(directory, null);
            if (isFull) {
                return new ChildPage(rows, child.key());
            }
            rows.add(child);
            ValueExcerpt value = first.value();
            valueBytes += value == null ? 0 : value.sizeBytes();
            rest =
                    new KeyRange(
                            directory == null
                                    ? first.key().next()
                                    : KeyRange.startingWith(directory).endExclusive(),
                            range.endExclusive());
        }
        return new ChildPage(rows, null);
    }

    /**
     * Returns the first child of the page that ends with a range, or an empty result if that is the
     * first page.
     *
     * @param preceding an initial part of the keys with the prefix
     */
    public static Optional<Bytes> previousPage(KeyBrowser keys, Bytes prefix, KeyRange preceding) {
        KeyRange rest = preceding;
        for (int children = 0; ; children++) {
            List<Bytes> last = keys.lastKeys(rest, 1);
            if (last.isEmpty()) {
                return Optional.empty();
            }
            if (children == KeyBrowser.PAGE_KEYS) {
                return Optional.of(rest.endExclusive());
            }
            Bytes directory = directoryOf(last.getFirst(), prefix);
            rest =
                    new KeyRange(
                            preceding.startInclusive(),
                            directory == null ? last.getFirst() : directory);
        }
    }

    /** Returns the key up to its first separator after the prefix, or null if it has none. */
    private static @Nullable Bytes directoryOf(Bytes key, Bytes prefix) {
        byte[] bytes = key.unsafeArray();
        for (int i = prefix.size(); i < bytes.length; i++) {
            if (bytes[i] == SEPARATOR) {
                return key.slice(0, i + 1);
            }
        }
        return null;
    }
}
