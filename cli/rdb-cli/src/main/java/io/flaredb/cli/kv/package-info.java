/**
 * The data commands: {@code raw}, {@code cas} and {@code tso}.
 *
 * <p>Owned by the thread that runs the command.
 */
@NullMarked
package io.flaredb.cli.kv;

import org.jspecify.annotations.NullMarked;
