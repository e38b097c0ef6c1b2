/**
 * Baselines that bound FlareDB's throughput on a machine: the disk, RocksDB and gRPC on their own.
 * Each is a {@link io.flaredb.bench.Target} that is measured by the same load generator as FlareDB.
 *
 * <p>Each target owns its threads and stops them when it is closed.
 */
@NullMarked
package io.flaredb.compare.baseline;

import org.jspecify.annotations.NullMarked;
