/**
 * The benchmark model: the {@link io.flaredb.bench.Target} under test, the {@link
 * io.flaredb.bench.LoadOptions} and {@link io.flaredb.bench.DataSet} of a load, and its {@link
 * io.flaredb.bench.LoadResult}. The {@code load} package runs the loads.
 *
 * <p>The load generator runs in the caller's process. The system under test should run in other
 * processes.
 */
@NullMarked
package io.flaredb.bench;

import org.jspecify.annotations.NullMarked;
