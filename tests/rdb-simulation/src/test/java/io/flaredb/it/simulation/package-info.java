/**
 * The deterministic simulation of a cluster: its workloads, faults and verdict. One thread runs
 * everything. See {@code docs/development/simulation.md}.
 */
@NullMarked
package io.flaredb.it.simulation;

import org.jspecify.annotations.NullMarked;
