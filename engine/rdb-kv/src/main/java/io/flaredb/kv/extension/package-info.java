/**
 * The interface through which another module adds a data model to the state machine, as the etcd
 * API does. Its commands and entries are opaque here.
 */
@NullMarked
package io.flaredb.kv.extension;

import org.jspecify.annotations.NullMarked;
