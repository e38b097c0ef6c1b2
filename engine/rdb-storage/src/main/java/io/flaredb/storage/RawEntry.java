package io.flaredb.storage;

import io.flaredb.bytes.Bytes;

/** A key-value entry in the raw key space. */
public record RawEntry(Bytes key, Bytes value) {}
