/**
 * Starts, observes and stops the FlareDB processes under test, and ensures that none outlives the
 * test JVM. Each class documents its own thread safety.
 */
@NullMarked
package io.flaredb.it.process;

import org.jspecify.annotations.NullMarked;
