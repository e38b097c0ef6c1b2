package io.flaredb.fuzz.harness;

import io.flaredb.storage.StorageOptions;
import java.util.List;

/**
 * Feeds arbitrary bytes to one group of decoders and checks the result. One thread uses a target.
 */
public interface FuzzTarget {
    /** Small caches and memtables, because a target stores little data. */
    StorageOptions STORAGE = new StorageOptions(1 << 20, 1 << 20, 1 << 20);

    /** Returns valid inputs, from which the fuzzer starts. */
    List<byte[]> seeds();

    /** Processes one input. Any exception is a finding. */
    void run(byte[] input) throws Exception;

    /** Restores a known state before an input. The allocation limit does not apply to this call. */
    default void prepare() throws Exception {}

    /** Returns whether the target's decoders log an exception when they reject an input. */
    default boolean logsRejections() {
        return false;
    }

    /** Stops the target's servers and closes its files. */
    default void close() throws Exception {}
}
