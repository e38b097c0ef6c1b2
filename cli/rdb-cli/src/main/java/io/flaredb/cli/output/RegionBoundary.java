package io.flaredb.cli.output;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.internal.Namespace;

/**
 * The start or the end of a region. That of an etcd key space is not text, so it is shown by name.
 */
public record RegionBoundary(Bytes key) {
    String encode(Encoding encoding) {
        return encoding == Encoding.UTF8 && Namespace.ALL.contains(key)
                ? toString()
                : encoding.encode(key);
    }

    /** Ignores {@code --encoding}, because a table must be able to show any key. */
    @Override
    public String toString() {
        Namespace keySpace = Namespace.startingAt(key);
        if (keySpace != null) {
            return "(%s:%s)".formatted(keySpace.type(), keySpace.name());
        }
        Namespace previous = Namespace.endingAt(key);
        if (previous != null) {
            return "(after-%s:%s)".formatted(previous.type(), previous.name());
        }
        return key.isEmpty() ? "-" : key.toString();
    }
}
