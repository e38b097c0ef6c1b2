/**
 * Tests of the source tree as a whole. The subpackages contain the integration tests, which run
 * FlareDB as separate processes from the built jar, and the tools that those tests use.
 */
@NullMarked
package io.flaredb.it;

import org.jspecify.annotations.NullMarked;
