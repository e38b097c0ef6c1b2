/**
 * The HTTP/1 side of an etcd port: the JSON gateway to its gRPC services, and its probes. A
 * connection and its call are confined to one event loop.
 */
@NullMarked
package io.flaredb.etcd.gateway;

import org.jspecify.annotations.NullMarked;
