package io.flaredb.it.simulation.world;

import io.flaredb.storage.RegionId;

/**
 * The request or the state of a procedure that has led to an event. Tasks and messages inherit it,
 * and timers do not.
 */
public record Cause(String name, RegionId region) {}
