/**
 * Aggregates the results of all rounds into medians, ranges and ratios, and formats them as
 * Markdown, JSON and charts. Used only by the main thread.
 */
@NullMarked
package io.flaredb.compare.report;

import org.jspecify.annotations.NullMarked;
