/**
 * A deterministic simulation of the state machine on three real storage engines. Raft is replaced
 * by one list per region, and the coordinators are scripted. One thread runs everything, and a seed
 * determines every choice.
 */
@NullMarked
package io.flaredb.kv.simulation;

import org.jspecify.annotations.NullMarked;
