/**
 * Tests that an embedded store does not affect the application that hosts it.
 *
 * <p>The host applications are in {@code src/test/hosts}. Each runs in its own JVM with the
 * packaged jars of rdb-embedded and its runtime dependencies.
 */
@NullMarked
package io.flaredb.it.guest;

import org.jspecify.annotations.NullMarked;
