/**
 * Benchmark reports. {@link io.flaredb.bench.report.Report} holds the results; {@link
 * io.flaredb.bench.report.JsonReport} and {@link io.flaredb.bench.report.PlotReport} write them.
 * All types are immutable or stateless.
 */
@NullMarked
package io.flaredb.bench.report;

import org.jspecify.annotations.NullMarked;
