/**
 * Tests of the source tree as a whole. The subpackages contain the integration tests, which run
 * FlareDB as separate processes from the built jar.
 */
@NullMarked
package io.flaredb.it;

import org.jspecify.annotations.NullMarked;
