/**
 * The HTTP port of a server process: {@code /livez}, {@code /readyz} and {@code /metrics}.
 *
 * <p>The port's event loop responds to the probes. One separate thread collects the metrics.
 */
@NullMarked
package io.flaredb.node.monitor;

import org.jspecify.annotations.NullMarked;
