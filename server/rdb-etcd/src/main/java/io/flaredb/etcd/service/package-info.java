/**
 * The gRPC services of etcd. They run on the event loops of any node, and pass each call to the
 * store's request path.
 */
@NullMarked
package io.flaredb.etcd.service;

import org.jspecify.annotations.NullMarked;
