package io.flaredb.storage;

import io.flaredb.bytes.Bytes;

/** A raw record. */
public record RawEntry(Bytes key, Bytes value) {}
