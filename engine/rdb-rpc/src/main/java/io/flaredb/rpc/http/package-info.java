/** A small HTTP/1.1 server for probes and metrics. One event loop owns all connections. */
@NullMarked
package io.flaredb.rpc.http;

import org.jspecify.annotations.NullMarked;
