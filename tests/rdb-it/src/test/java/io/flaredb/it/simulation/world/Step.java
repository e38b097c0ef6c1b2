package io.flaredb.it.simulation.world;

import io.flaredb.storage.RegionId;
import org.jspecify.annotations.Nullable;

/**
 * An asynchronous step that a process is about to run: a task, a message, or the completion of a
 * call.
 *
 * @param kind equal for steps that do the same, such as {@code timestamp completion}
 * @param region the region whose request or procedure has caused the step, if there is one
 */
public record Step(SimulatedProcess process, String kind, @Nullable RegionId region) {}
