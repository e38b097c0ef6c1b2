/**
 * The commands {@code lock} and {@code elect}, and the supervision of a command that runs under a
 * lock.
 *
 * <p>Owned by the thread that runs the command.
 */
@NullMarked
package io.flaredb.cli.lock;

import org.jspecify.annotations.NullMarked;
