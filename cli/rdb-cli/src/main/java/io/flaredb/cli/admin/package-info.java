/**
 * The cluster administration commands: {@code status}, {@code store} and {@code region}.
 *
 * <p>Owned by the thread that runs the command.
 */
@NullMarked
package io.flaredb.cli.admin;

import org.jspecify.annotations.NullMarked;
