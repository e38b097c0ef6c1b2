/** Chooses the faults and the operator commands of a seed, and checks liveness between them. */
@NullMarked
package io.flaredb.it.simulation.fault;

import org.jspecify.annotations.NullMarked;
