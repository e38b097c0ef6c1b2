/**
 * The client process, which runs the scenarios against one system on its main thread and prints the
 * results.
 *
 * <p>This package uses only FlareDB's load generator, because it must run on the class path of
 * every compared system.
 */
@NullMarked
package io.flaredb.compare.load;

import org.jspecify.annotations.NullMarked;
