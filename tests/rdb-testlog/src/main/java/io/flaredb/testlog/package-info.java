/** Listeners that JUnit loads into every test JVM, its random seed and its ports. Thread-safe. */
@NullMarked
package io.flaredb.testlog;

import org.jspecify.annotations.NullMarked;
