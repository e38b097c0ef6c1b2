/**
 * The load generator: issues operations in a closed loop or at a fixed rate and records their
 * latency. The thread that calls {@link io.flaredb.bench.load.LoadRunner} controls a run;
 * operations complete on the threads of the target.
 */
@NullMarked
package io.flaredb.bench.load;

import org.jspecify.annotations.NullMarked;
