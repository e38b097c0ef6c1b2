/**
 * Whole-process tests that a cluster of nodes keeps serving while one node is down, and reports an
 * outage.
 */
@NullMarked
package io.flaredb.it.availability;

import org.jspecify.annotations.NullMarked;
