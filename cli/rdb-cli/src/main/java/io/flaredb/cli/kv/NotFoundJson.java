package io.flaredb.cli.kv;

import io.flaredb.bytes.Bytes;

/** The JSON result of reading a key that does not exist. */
record NotFoundJson(boolean found, Bytes key) {
    NotFoundJson(Bytes key) {
        this(false, key);
    }
}
