package io.flaredb.client.admin;

import java.time.Instant;

/**
 * A change in the cluster, such as an election, a store failure or a repair.
 *
 * @param time when the placement driver's leader noticed it, on its clock, in whole milliseconds
 * @param message a description for operators, whose wording may change. It contains no keys and no
 *     user names.
 */
public record ClusterEvent(Instant time, Severity severity, String message) {
    /** Whether an event may need an operator's attention. */
    public enum Severity {
        /** A normal change, or a recovery. */
        INFO,
        /** A store has failed or is impaired, or a replica change was abandoned. */
        WARNING
    }
}
