package io.flaredb.kv.transaction;

import io.flaredb.kv.command.Command;
import java.util.List;

/**
 * The part of a transaction that holds locks in one region.
 *
 * @param versions the version of each step's key after a commit. For an increment it is a lower
 *     bound.
 */
public record PreparedPart(Command.Prepare command, List<Long> versions, Footprint footprint) {}
