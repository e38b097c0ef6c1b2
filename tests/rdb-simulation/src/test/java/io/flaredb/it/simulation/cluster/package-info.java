/** Connects real stores and a real placement driver to the simulated network. */
@NullMarked
package io.flaredb.it.simulation.cluster;

import org.jspecify.annotations.NullMarked;
