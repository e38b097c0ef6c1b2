/**
 * The {@code bench} commands: options, progress lines and result tables for the load generator.
 *
 * <p>Owned by the thread that runs the command. A shutdown hook interrupts that thread.
 */
@NullMarked
package io.flaredb.cli.bench;

import org.jspecify.annotations.NullMarked;
