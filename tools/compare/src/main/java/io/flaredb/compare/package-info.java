/**
 * Compares FlareDB with other key-value stores on one machine; see {@code
 * scripts/bench-compare.sh}.
 *
 * <p>For each system, the main thread starts the servers and a client process, waits for the
 * results, and stops all processes before it continues with the next system.
 */
@NullMarked
package io.flaredb.compare;

import org.jspecify.annotations.NullMarked;
