/** The cert command, and the TLS options of the server commands. */
@NullMarked
package io.flaredb.cli.tls;

import org.jspecify.annotations.NullMarked;
