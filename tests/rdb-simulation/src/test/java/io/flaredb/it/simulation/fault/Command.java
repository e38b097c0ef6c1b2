package io.flaredb.it.simulation.fault;

/** The kinds of administrative commands. {@link SimulatedOperator} implements them. */
enum Command {
    SPLIT,
    MERGE,
    ADD_PEER,
    REMOVE_PEER,
    /** Moves the regions of a range to other stores, in as many steps as needed. */
    RELOCATE,
    TRANSFER_LEADER,
    TOGGLE_DECOMMISSION
}
