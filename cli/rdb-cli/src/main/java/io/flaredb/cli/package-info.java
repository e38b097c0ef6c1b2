/**
 * The entry point of the {@code flaredb} command: argument parsing, dispatch and error reporting.
 *
 * <p>A command runs on the main thread. Its output is a contract with scripts: results and ready
 * lines go to stdout, an error is one line on stderr, and the exit code is an {@link
 * io.flaredb.cli.output.ExitCode}.
 */
@NullMarked
package io.flaredb.cli;

import org.jspecify.annotations.NullMarked;
