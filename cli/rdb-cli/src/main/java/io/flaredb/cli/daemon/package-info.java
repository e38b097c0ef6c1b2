/**
 * The long-running commands {@code pd} and {@code server}, their options and their process
 * lifecycle.
 *
 * <p>The thread that runs the command starts and closes the servers. A shutdown hook or a failing
 * server thread requests the shutdown.
 */
@NullMarked
package io.flaredb.cli.daemon;

import org.jspecify.annotations.NullMarked;
