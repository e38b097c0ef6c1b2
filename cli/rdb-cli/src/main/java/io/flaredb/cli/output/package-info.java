/**
 * Everything that a command returns to its caller: text and JSON results, diagnostics and exit
 * codes.
 *
 * <p>Results are written by the thread that runs the command. Any thread may print a diagnostic.
 */
@NullMarked
package io.flaredb.cli.output;

import org.jspecify.annotations.NullMarked;
