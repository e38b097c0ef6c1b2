/**
 * Benchmark reports. {@link io.flaredb.bench.report.Report} holds the results; {@link
 * io.flaredb.bench.report.JsonReport} writes them. All types are immutable or stateless.
 */
@NullMarked
package io.flaredb.bench.report;

import org.jspecify.annotations.NullMarked;
