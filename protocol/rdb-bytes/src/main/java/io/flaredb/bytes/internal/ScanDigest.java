package io.flaredb.bytes.internal;

import io.flaredb.bytes.Bytes;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;

/**
 * Summarizes the keys and versions of a transaction's scans. The digest is a sum of hashes, so each
 * region can compute its own share. Not thread-safe.
 */
public final class ScanDigest {
    private final MessageDigest sha256;
    private long sum;

    public ScanDigest() {
        try {
            sha256 = MessageDigest.getInstance("SHA-256");
        } catch (NoSuchAlgorithmException e) {
            throw new AssertionError("every JVM has SHA-256", e);
        }
    }

    public void add(Bytes key, long version) {
        sha256.update(ByteBuffer.allocate(Long.BYTES).putLong(version).array());
        sum += ByteBuffer.wrap(sha256.digest(key.unsafeArray())).getLong();
    }

    public long value() {
        return sum;
    }
}
