/** Virtual time, processes, threads and the network of the simulation. */
@NullMarked
package io.flaredb.it.simulation.world;

import org.jspecify.annotations.NullMarked;
