package io.flaredb.client.admin;

import java.util.List;

/**
 * The result of a consistency check: the checksum of each replica of a region at one log index.
 *
 * @param regionId unsigned, never 0
 * @param index the log index at which the checksums were computed, or 0 if no replica responded
 * @param replicas one result per peer, in the order of the region's peer list
 */
public record ConsistencyReport(long regionId, long index, List<Replica> replicas) {
    public ConsistencyReport {
        replicas = List.copyOf(replicas);
    }

    /** The result for one replica. */
    public sealed interface Replica {
        /** Returns the ID of the replica's store; unsigned, never 0. */
        long storeId();
    }

    /**
     * A replica that computed its checksum.
     *
     * @param checksum a 64-bit checksum of the keys, values, versions and deduplication records
     * @param rawKeys the number of keys in the raw key space
     * @param casKeys the number of keys in the CAS key space
     */
    public record Computed(long storeId, long checksum, long rawKeys, long casKeys)
            implements Replica {}

    /**
     * A replica that provided no checksum for the log index.
     *
     * @param reason a one-line explanation, for example that the store is unreachable
     */
    public record Missing(long storeId, String reason) implements Replica {}

    /** Returns whether every replica reported the same checksum and key counts. */
    public boolean isConsistent() {
        return !replicas.isEmpty()
                && replicas.get(0) instanceof Computed first
                && replicas.stream()
                        .allMatch(replica ->
                                replica.equals(
                                        new Computed(
                                                replica.storeId(),
                                                first.checksum(),
                                                first.rawKeys(),
                                                first.casKeys())));
    }
}
