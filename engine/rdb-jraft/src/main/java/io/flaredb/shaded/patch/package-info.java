/**
 * Replacements for the JRaft classes that would affect the whole JVM.
 *
 * <p>The build redirects JRaft's references to these classes; see this module's POM. Method names
 * and signatures must therefore match the originals, which {@code JRaftCompatibilityTest} in
 * rdb-raft verifies. All classes are stateless and may be called from any thread.
 */
@NullMarked
package io.flaredb.shaded.patch;

import org.jspecify.annotations.NullMarked;
