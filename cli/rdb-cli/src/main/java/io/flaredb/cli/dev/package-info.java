/**
 * The {@code dev} command, which runs a complete cluster on one machine.
 *
 * <p>The thread that runs the command starts and stops the child processes. Two threads per child
 * read its stdout and stderr.
 */
@NullMarked
package io.flaredb.cli.dev;

import org.jspecify.annotations.NullMarked;
