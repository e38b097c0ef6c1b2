/**
 * Base classes, shared options and value converters for the commands.
 *
 * <p>Owned by the thread that runs the command.
 */
@NullMarked
package io.flaredb.cli.command;

import org.jspecify.annotations.NullMarked;
