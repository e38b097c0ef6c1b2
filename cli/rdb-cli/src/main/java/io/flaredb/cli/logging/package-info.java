/**
 * Configures Logback for the {@code flaredb} process. The other modules depend only on the SLF4J
 * API.
 *
 * <p>The thread that runs the command sets the configuration. Any thread may log.
 */
@NullMarked
package io.flaredb.cli.logging;

import org.jspecify.annotations.NullMarked;
