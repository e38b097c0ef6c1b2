/**
 * etcd's Watch service, on any node. One feed per key space follows the leader's history, and a
 * watcher is a position in that history. All state is confined to the dispatcher's loop.
 */
@NullMarked
package io.flaredb.etcd.watch;

import org.jspecify.annotations.NullMarked;
