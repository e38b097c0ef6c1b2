/**
 * The clients of an etcd key space, and a reference model with which they compare every response.
 * The model executes the requests in the order of the Raft log. The thread of the simulation owns
 * everything.
 */
@NullMarked
package io.flaredb.it.simulation.etcd;

import org.jspecify.annotations.NullMarked;
