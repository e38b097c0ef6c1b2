/** Handles accepted connections before gRPC does: limits, TLS and protocol detection. */
@NullMarked
package io.flaredb.rpc.connection;

import org.jspecify.annotations.NullMarked;
