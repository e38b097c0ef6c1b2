/**
 * The bare-Raft baseline, an upper bound for replicated writes. Its nodes replicate entries without
 * applying them, and the leader's main thread runs the load.
 */
@NullMarked
package io.flaredb.compare.raft;

import org.jspecify.annotations.NullMarked;
