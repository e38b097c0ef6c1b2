/** Listeners that JUnit loads into every test JVM. Thread-safe. */
@NullMarked
package io.flaredb.testlog;

import org.jspecify.annotations.NullMarked;
