package io.flaredb.storage.cache;

import io.flaredb.storage.ColumnFamily;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteOrder;

/** Hashes and compares keys, eight bytes at a time. */
public final class KeyHash {
    private static final VarHandle WORD =
            MethodHandles.byteArrayViewVarHandle(long[].class, ByteOrder.nativeOrder());
    private static final long GOLDEN_RATIO =
            0x9e3779b97f4a7c15L; // 2^64 divided by the golden ratio

    private KeyHash() {}

    /** Hashes a key. Keys that differ in a single byte get unrelated hashes. */
    static long of(ColumnFamily family, byte[] key) {
        return of(0, family, key);
    }

    /**
     * Hashes a key with a seed.
     *
     * @param seed if it is secret, an attacker cannot construct colliding keys
     */
    public static long of(long seed, ColumnFamily family, byte[] key) {
        long hash = seed + (family.ordinal() + 1) * GOLDEN_RATIO + key.length;
        int at = 0;
        for (; at + Long.BYTES <= key.length; at += Long.BYTES) {
            hash = mix(hash ^ (long) WORD.get(key, at));
        }
        long rest = 0;
        for (; at < key.length; at++) {
            rest = (rest << Byte.SIZE) | (key[at] & 0xff);
        }
        return finish(mix(hash ^ rest));
    }

    /**
     * Uses both halves of the product, because the top bit's effect on the low half is predictable.
     */
    private static long mix(long bits) {
        return bits * GOLDEN_RATIO ^ Math.unsignedMultiplyHigh(bits, GOLDEN_RATIO);
    }

    /** The MurmurHash3 finalizer: every output bit depends on every input bit. */
    private static long finish(long bits) {
        long hash = (bits ^ bits >>> 33) * 0xff51afd7ed558ccdL;
        hash = (hash ^ hash >>> 33) * 0xc4ceb9fe1a85ec53L;
        return hash ^ hash >>> 33;
    }

    /**
     * Returns whether {@code memory} contains {@code key} at offset {@code at}.
     *
     * @param at a multiple of eight
     */
    static boolean isAt(NativeMemory memory, long at, byte[] key) {
        int i = 0;
        for (; i + Long.BYTES <= key.length; i += Long.BYTES) {
            if (memory.getLong(at + i) != (long) WORD.get(key, i)) {
                return false;
            }
        }
        for (; i < key.length; i++) {
            if (memory.getByte(at + i) != key[i]) {
                return false;
            }
        }
        return true;
    }
}
