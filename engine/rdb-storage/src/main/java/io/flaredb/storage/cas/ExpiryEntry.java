package io.flaredb.storage.cas;

import io.flaredb.bytes.Bytes;

/** A CAS key that expires, as listed in the expiry index. */
public record ExpiryEntry(Bytes key, KeyExpiry expiry) {}
