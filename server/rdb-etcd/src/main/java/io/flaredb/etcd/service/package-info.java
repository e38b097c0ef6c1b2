/**
 * The gRPC services of etcd. They run on the event loops of any node, and pass each call to the
 * store's request path. Large responses and snapshots use virtual threads.
 */
@NullMarked
package io.flaredb.etcd.service;

import org.jspecify.annotations.NullMarked;
