/** Tests of the HTTP port and the metrics of the server commands. */
@NullMarked
package io.flaredb.cli.monitor;

import org.jspecify.annotations.NullMarked;
