/** The cert command, and the TLS options and certificate checks of the server commands. */
@NullMarked
package io.flaredb.cli.tls;

import org.jspecify.annotations.NullMarked;
