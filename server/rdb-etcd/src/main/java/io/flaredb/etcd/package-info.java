/** Serves the etcd v3 API on a store. {@link io.flaredb.etcd.EtcdServer} is the entry point. */
@NullMarked
package io.flaredb.etcd;

import org.jspecify.annotations.NullMarked;
