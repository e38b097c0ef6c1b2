/** Listeners that JUnit loads into every test JVM, and its random seed. Thread-safe. */
@NullMarked
package io.flaredb.testlog;

import org.jspecify.annotations.NullMarked;
