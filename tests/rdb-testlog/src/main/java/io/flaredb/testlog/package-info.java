/** Keeps the output of passing tests off the console. Thread-safe. */
@NullMarked
package io.flaredb.testlog;

import org.jspecify.annotations.NullMarked;
