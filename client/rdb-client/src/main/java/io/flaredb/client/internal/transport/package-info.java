/**
 * gRPC connections, unary calls, the batch stream and the classification of failed calls. Internal
 * API.
 *
 * <p>Each connection and its batch stream belong to one Netty event loop. Responses complete their
 * futures on that loop, so nothing here may block.
 */
@NullMarked
package io.flaredb.client.internal.transport;

import org.jspecify.annotations.NullMarked;
