/**
 * The benchmarks of single features that {@code flaredb bench run} cannot express as a workload.
 *
 * <p>Owned by the thread that runs the command.
 */
@NullMarked
package io.flaredb.compare.feature;

import org.jspecify.annotations.NullMarked;
