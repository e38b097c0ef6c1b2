/**
 * The interface through which another module adds requests and deadlines to a store, as the etcd
 * API does. The store routes, authorizes, deduplicates and forwards these requests like its own.
 */
@NullMarked
package io.flaredb.server.extension;

import org.jspecify.annotations.NullMarked;
