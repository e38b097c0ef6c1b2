/**
 * One test suite for both SOFAJRaft and the simulation's double of it. Where the two differ, the
 * double is wrong.
 */
@NullMarked
package io.flaredb.it.simulation.contract;

import org.jspecify.annotations.NullMarked;
