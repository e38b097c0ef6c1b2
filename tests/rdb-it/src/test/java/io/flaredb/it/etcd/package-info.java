/** Runs etcd, its clients and the programs that depend on it against FlareDB's etcd API. */
@NullMarked
package io.flaredb.it.etcd;

import org.jspecify.annotations.NullMarked;
