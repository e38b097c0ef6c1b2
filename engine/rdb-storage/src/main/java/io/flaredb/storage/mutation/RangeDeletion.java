package io.flaredb.storage.mutation;

import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;

/** The deletion of all keys in a range of one column family. */
public record RangeDeletion(ColumnFamily family, KeyRange range) {}
