/** An in-process cluster and a simple state machine for the tests of this module. */
@NullMarked
package io.flaredb.raft.testing;

import org.jspecify.annotations.NullMarked;
