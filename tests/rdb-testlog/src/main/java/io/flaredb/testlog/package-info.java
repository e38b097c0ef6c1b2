/**
 * Listeners that JUnit loads into every test JVM, its random seed, its ports and its temporary
 * directories. Thread-safe.
 */
@NullMarked
package io.flaredb.testlog;

import org.jspecify.annotations.NullMarked;
