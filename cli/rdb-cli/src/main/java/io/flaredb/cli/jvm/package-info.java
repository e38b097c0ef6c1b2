/** Chooses the JVM flags of a server before {@code bin/flaredb} starts it. Single-threaded. */
@NullMarked
package io.flaredb.cli.jvm;

import org.jspecify.annotations.NullMarked;
