/**
 * The torture test: a workload from several clients, randomized faults, and checks of the recorded
 * histories. {@link io.flaredb.it.torture.Torture} is the entry point.
 *
 * <p>The main thread owns the cluster and injects the faults. The workload runs on its own threads.
 */
@NullMarked
package io.flaredb.it.torture;

import org.jspecify.annotations.NullMarked;
