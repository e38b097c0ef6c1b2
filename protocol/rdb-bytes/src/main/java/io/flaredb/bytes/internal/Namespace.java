package io.flaredb.bytes.internal;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The key prefix under which an extension stores one data set, such as an etcd key space. The
 * prefix is routed like a user key, and no region boundary may lie inside it.
 *
 * <pre>
 * 0xff 0xff "ext/" type "/" name "/"
 * </pre>
 *
 * @param type selects the extension
 */
public record Namespace(String type, String name, Bytes prefix) {
    private static final Bytes ROOT = Bytes.wrap(new byte[] {-1, -1, 'e', 'x', 't', '/'});
    private static final int MAX_NAME_BYTES = 63;
    private static final Pattern NAME = Pattern.compile("[a-z0-9-]{1," + MAX_NAME_BYTES + "}");

    /** The keys of all namespaces. */
    public static final KeyRange ALL = KeyRange.startingWith(ROOT);

    /**
     * Returns the namespace with this name.
     *
     * @throws IllegalArgumentException unless the name has 1 to 63 of the characters a-z, 0-9 and -
     */
    public static Namespace of(String type, String name) {
        if (!NAME.matcher(name).matches()) {
            throw new IllegalArgumentException(
                    "name is \"%s\"; it must have 1 to %d lowercase letters, digits or hyphens"
                            .formatted(name, MAX_NAME_BYTES));
        }
        return new Namespace(type, name, ROOT.concat(Bytes.utf8(type + '/' + name + '/')));
    }

    /** Returns the namespace whose prefix starts the key, or null if there is none. */
    public static @Nullable Namespace containing(Bytes key) {
        if (!key.startsWith(ROOT)) {
            return null;
        }
        int typeEnd = nameEnd(key, ROOT.size());
        int end = typeEnd < 0 ? -1 : nameEnd(key, typeEnd + 1);
        return end < 0
                ? null
                : new Namespace(
                        text(key, ROOT.size(), typeEnd),
                        text(key, typeEnd + 1, end),
                        key.slice(0, end + 1));
    }

    /**
     * Returns the namespace that has exactly this prefix.
     *
     * @throws IllegalArgumentException if there is none
     */
    public static Namespace withPrefix(Bytes prefix) {
        Namespace found = startingAt(prefix);
        if (found == null) {
            throw new IllegalArgumentException(
                    "key " + prefix + " is not the prefix of a namespace");
        }
        return found;
    }

    /** Returns the namespace that has exactly this prefix, or null if there is none. */
    public static @Nullable Namespace startingAt(Bytes key) {
        Namespace found = containing(key);
        return found != null && found.prefix.size() == key.size() ? found : null;
    }

    /** Returns the namespace whose {@link #range} ends at this key, or null if there is none. */
    public static @Nullable Namespace endingAt(Bytes key) {
        Namespace found =
                key.isEmpty()
                        ? null
                        : startingAt(key.slice(0, key.size() - 1).concat(Bytes.utf8("/")));
        return found != null && found.range().endExclusive().equals(key) ? found : null;
    }

    /** Returns the names of the namespaces that start at region boundaries. */
    public static List<String> namesAt(Stream<Bytes> boundaries) {
        return boundaries
                .flatMap(key -> Stream.ofNullable(startingAt(key)))
                .map(Namespace::name)
                .toList();
    }

    /**
     * Returns a key of the same region that is short even if the key is a long one of a namespace.
     */
    public static Bytes routingKey(Bytes key) {
        Namespace found = containing(key);
        return found == null ? key : found.prefix;
    }

    /** Returns whether a region boundary at this key would divide a namespace. */
    public static boolean isDividedAt(Bytes key) {
        Namespace found = containing(key);
        return found != null && key.size() > found.prefix.size();
    }

    /** Returns the index of the slash after a valid name, or -1. */
    private static int nameEnd(Bytes key, int start) {
        byte[] array = key.unsafeArray();
        for (int i = start; i < Math.min(array.length, start + MAX_NAME_BYTES + 1); i++) {
            byte each = array[i];
            if (each == '/') {
                return i == start ? -1 : i;
            }
            if (each != '-' && (each < '0' || each > '9') && (each < 'a' || each > 'z')) {
                return -1;
            }
        }
        return -1;
    }

    private static String text(Bytes key, int start, int end) {
        return new String(key.unsafeArray(), start, end - start, StandardCharsets.US_ASCII);
    }

    /** Returns the keys that start with the prefix. */
    public KeyRange range() {
        return KeyRange.startingWith(prefix);
    }

    @Override
    public String toString() {
        return type + " key space \"" + name + '"';
    }
}
