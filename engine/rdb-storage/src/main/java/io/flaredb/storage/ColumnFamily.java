package io.flaredb.storage;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The column families of a store's data, and the only declaration of which ones are replicated.
 *
 * <p>Snapshot export and ingestion, checksums, replica destruction and range deletion are all
 * driven by {@link #replicated()} and {@link #rangeOf}. A new replicated column family needs only a
 * constant here and a new store format version.
 */
public enum ColumnFamily {
    /** Raw entries: user key to value. RocksDB requires the name {@code default}. */
    RAW("default", Scope.USER_KEY),
    /** CAS entries: user key to version, expiry and value. */
    CAS("cas", Scope.USER_KEY),
    /** Store and region metadata. */
    RAFT_STATE("raft_state", Scope.LOCAL),
    /** The state machine's deduplication records, which are opaque to the storage engine. */
    REQUESTS("requests", Scope.REGION),
    /** An index of the CAS keys that expire: user key to deadline or lease ID. */
    EXPIRY("expiry", Scope.USER_KEY),
    /** Leases, which are opaque to the storage engine. A lease ID is routed like a user key. */
    LEASES("leases", Scope.USER_KEY),
    /**
     * Prepared transactions and commit records, which are opaque to the storage engine. The region
     * ID 0 has the store's index of attached keys.
     */
    TRANSACTIONS("transactions", Scope.REGION),
    /**
     * The changes of watched regions, which are opaque to the storage engine. Each replica trims
     * its own, so checksums exclude them. A snapshot has all of a replica's entries or none.
     */
    HISTORY("history", Scope.REGION),
    /**
     * The entries of extensions, which are opaque to the storage engine. Each key starts with the
     * prefix of a {@link io.flaredb.bytes.internal.Namespace}.
     */
    EXTENSIONS("extensions", Scope.USER_KEY),
    /**
     * The CAS entries with large values, for which {@link #CAS} has only stubs. RocksDB reads a
     * value together with its key, so comparing a version would otherwise read up to 4 MiB.
     */
    LARGE_CAS("large_cas", Scope.USER_KEY);

    /** How the keys of a column family are assigned to regions. */
    public enum Scope {
        /** Replicated. A key is a user key and belongs to the region whose range contains it. */
        USER_KEY,
        /** Replicated. A key starts with the ID of its region, as a big-endian u64. */
        REGION,
        /** Not replicated: every store has its own content. */
        LOCAL
    }

    private static final List<ColumnFamily> REPLICATED =
            Stream.of(values()).filter(family -> family.scope != Scope.LOCAL).toList();

    private final String familyName;
    private final Scope scope;

    ColumnFamily(String familyName, Scope scope) {
        this.familyName = familyName;
        this.scope = scope;
    }

    /** Returns the column families that make up a region's replicated data, in a fixed order. */
    public static List<ColumnFamily> replicated() {
        return REPLICATED;
    }

    public Scope scope() {
        return scope;
    }

    /** Returns whether the keys are user keys. Only these column families use the row cache. */
    public boolean isKeyedByUserKey() {
        return scope == Scope.USER_KEY;
    }

    /**
     * Returns the keys of this column family that belong to a region.
     *
     * @param userKeys the region's key range
     * @throws IllegalArgumentException if the column family is not replicated
     */
    public KeyRange rangeOf(RegionId region, KeyRange userKeys) {
        return switch (scope) {
            case USER_KEY -> userKeys;
            case REGION ->
                    KeyRange.startingWith(
                            Bytes.wrap(
                                    ByteBuffer.allocate(Long.BYTES)
                                            .putLong(region.value())
                                            .array()));
            case LOCAL ->
                    throw new IllegalArgumentException(
                            "column family " + familyName + " is not replicated");
        };
    }

    /** Returns the name used in RocksDB and in snapshot transfers. */
    public String familyName() {
        return familyName;
    }

    public byte[] nameBytes() {
        return familyName.getBytes(StandardCharsets.UTF_8);
    }

    /** Returns the replicated column family with this name, or null if there is none. */
    public static @Nullable ColumnFamily replicatedNamed(String name) {
        for (ColumnFamily family : REPLICATED) {
            if (family.familyName.equals(name)) {
                return family;
            }
        }
        return null;
    }
}
