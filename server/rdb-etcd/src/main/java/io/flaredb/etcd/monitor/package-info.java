/**
 * The metrics of a key space, under the names that etcd gives them. All classes are thread-safe.
 */
@NullMarked
package io.flaredb.etcd.monitor;

import org.jspecify.annotations.NullMarked;
