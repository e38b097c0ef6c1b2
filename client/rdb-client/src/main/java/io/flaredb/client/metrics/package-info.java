/**
 * Client-side metrics. Only {@link io.flaredb.client.metrics.MicrometerMetrics} needs Micrometer on
 * the class path.
 */
@NullMarked
package io.flaredb.client.metrics;

import org.jspecify.annotations.NullMarked;
