/**
 * The asynchronous implementation of the API, shared by remote and embedded clients. Internal API.
 *
 * <p>Each key-value operation is written once here: it validates its arguments, builds the protobuf
 * request, splits it by region and maps the response. A backend from {@link
 * io.flaredb.client.internal.spi} delivers the requests. Code starts on the caller's thread and
 * continues on the thread that delivers a response, so it must not block.
 */
@NullMarked
package io.flaredb.client.internal.operation;

import org.jspecify.annotations.NullMarked;
