package io.flaredb.it.load;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;

/** The keys owned by one writer: all keys that start with its name followed by a slash. */
record KeyPrefix(String name) {
    Bytes key(String suffix) {
        return Bytes.utf8(name + "/" + suffix);
    }

    KeyRange range() {
        return KeyRange.startingWith(key(""));
    }
}
