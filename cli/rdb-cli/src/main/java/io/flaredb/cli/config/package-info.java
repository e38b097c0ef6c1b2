/**
 * Combines a server command's TOML file, environment variables and flags.
 *
 * <p>The keys and variables are derived from the command's picocli options, so a new option needs
 * no code here. Owned by the thread that runs the command.
 */
@NullMarked
package io.flaredb.cli.config;

import org.jspecify.annotations.NullMarked;
