package io.flaredb.storage.mutation;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.ColumnFamily;
import org.jspecify.annotations.Nullable;

/**
 * A put or delete of one key in a column family.
 *
 * @param stored the value as RocksDB stores it, or null to delete the key; must not be modified
 */
public record Mutation(ColumnFamily family, Bytes key, byte @Nullable [] stored) {}
