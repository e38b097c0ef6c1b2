package io.flaredb.it.simulation.fault;

import java.util.List;

/** The kinds of faults. {@link FaultInjector} implements them. */
enum Fault {
    CRASH,
    CRASH_OF_ALL_STORES,
    PAUSE,
    /** The store reaches no other store. */
    ISOLATION,
    /** The stores of the focus reach only each other, and not the placement driver. */
    PARTITION,
    ONE_WAY_PARTITION,
    PD_PARTITION,
    PD_FAILOVER,
    PD_FAILOVER_IN_COMMIT,
    /** A replica campaigns, although the leader may be healthy. */
    ELECTION,
    /** A replica receives no Raft messages. */
    DISCONNECTED_REPLICA,
    /** No replica of a region receives Raft messages, while the other regions continue. */
    LOST_QUORUM,
    /** A replica receives no Raft messages until the others have compacted their logs. */
    MISSED_ENTRIES,
    /** A replica hears its leader, but soon stops to accept entries. */
    STALLED_LOG,
    LAGGING_REPLICA,
    /** The store holds all steps of one kind. */
    SLOW_STEP,
    /** A replica's data changes without its log. The consistency checks must repair it. */
    SILENT_DAMAGE,
    /** The store flushes its data, which changes what a crash loses. */
    FLUSH;

    /** The faults that keep a replica from following its log. */
    static final List<Fault> OUTAGES =
            List.of(
                    CRASH,
                    PAUSE,
                    ISOLATION,
                    PARTITION,
                    DISCONNECTED_REPLICA,
                    LOST_QUORUM,
                    STALLED_LOG);
}
