package io.flaredb.it.torture.nemesis;

import io.flaredb.it.fault.DiskErrors;
import io.flaredb.it.fault.FakeClock;
import io.flaredb.it.fault.SmallDisk;
import io.flaredb.it.fault.VirtualNetwork;
import java.util.EnumSet;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;

/** The fault types, as named in options and reports. */
public enum FaultType {
    /** Kills one server, a majority or all servers with {@code kill -9}. */
    KILL,
    /** Pauses one or more servers with SIGSTOP and resumes them later. */
    PAUSE,
    /** Like {@link #KILL}, and also discards data that was not synced. */
    POWER,
    /** Drops packets between some processes: all of them, in one direction, or a percentage. */
    PARTITION,
    /** Drops the inbound traffic to one node's port. Its outgoing connections work. */
    CLOSED_PORT,
    /** Partitions the clients from one node. */
    CLIENT_PARTITION,
    /** Moves wall clocks. */
    CLOCK,
    /** Fills a server's disk. */
    DISK_FULL,
    /** Makes writes or fsyncs fail. */
    IO_ERROR,
    /** Corrupts bytes in the files of a stopped server. */
    FLIP,
    /** Transfers the leadership of regions. */
    TRANSFER,
    /** Moves replicas between servers. */
    MEMBERSHIP,
    /** Forces a server to catch up from snapshots, sometimes after wiping its data. */
    SNAPSHOT,
    /** Compacts the data and the Raft logs of the servers. */
    COMPACT,
    /** Splits and merges regions during all other faults, and in rounds of its own. */
    SPLIT,
    /** Kills, pauses or isolates the PD's leader, moves its clock, or transfers its leadership. */
    PD,
    /** Destroys a node, which the cluster must then replace by itself. */
    LOSE,
    /** Decommissions a node. */
    DECOMMISSION,
    /** Overloads all nodes with writes through the native API and the etcd API. */
    FLOOD,
    /** Replaces the CA, all certificates and the token. Needs {@code --tls}. */
    ROTATE;

    /** Creates a fault of this type. */
    public Fault create() {
        return switch (this) {
            case KILL -> new KillFault();
            case PAUSE -> new PauseFault();
            case POWER -> new PowerFault();
            case PARTITION -> new PartitionFault();
            case CLOSED_PORT -> UnreachableNodeFault.closedPort();
            case CLIENT_PARTITION -> UnreachableNodeFault.clientPartition();
            case CLOCK -> new ClockFault();
            case DISK_FULL -> new DiskFullFault();
            case IO_ERROR -> new IoErrorFault();
            case FLIP -> new CorruptionFault();
            case TRANSFER -> new TransferFault();
            case MEMBERSHIP -> new MembershipFault();
            case SNAPSHOT -> new SnapshotFault();
            case COMPACT -> new CompactFault();
            case SPLIT -> new SplitFault();
            case PD -> new PdFault();
            case LOSE -> new NodeLossFault();
            case DECOMMISSION -> new DecommissionFault();
            case FLOOD -> new FloodFault();
            case ROTATE -> new RotateFault();
        };
    }

    /** Returns the tool or privilege that this machine lacks for the fault, if any. */
    public Optional<String> missing() {
        return switch (this) {
            case KILL,
                    PAUSE,
                    FLIP,
                    TRANSFER,
                    MEMBERSHIP,
                    SNAPSHOT,
                    COMPACT,
                    SPLIT,
                    PD,
                    LOSE,
                    DECOMMISSION,
                    FLOOD,
                    ROTATE ->
                    Optional.empty();
            case PARTITION, CLOSED_PORT, CLIENT_PARTITION -> VirtualNetwork.missingPrerequisite();
            case CLOCK -> FakeClock.missingPrerequisite();
            case DISK_FULL -> SmallDisk.missingPrerequisite();
            // Both need a C compiler.
            case POWER, IO_ERROR -> DiskErrors.missingPrerequisite();
        };
    }

    /** Returns whether the fault can destroy a server's data. */
    boolean mayLoseData() {
        return this == SNAPSHOT || this == FLIP || this == LOSE || this == DECOMMISSION;
    }

    /** Returns whether the fault needs a {@link VirtualNetwork}. */
    public boolean needsNetwork() {
        return this == PARTITION || this == CLOSED_PORT || this == CLIENT_PARTITION;
    }

    public String option() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /**
     * Parses a comma-separated list of names, or {@code all} for every fault that this machine
     * supports.
     *
     * @throws IllegalArgumentException if a name is unknown or the machine does not support the
     *     fault
     */
    public static Set<FaultType> parse(String text) {
        Set<FaultType> faults = EnumSet.noneOf(FaultType.class);
        if (text.equals("all")) {
            EnumSet.allOf(FaultType.class).stream()
                    .filter(each -> each.missing().isEmpty())
                    .forEach(faults::add);
            return faults;
        }
        for (String name : text.split(",", -1)) {
            FaultType fault = named(name);
            fault.missing()
                    .ifPresent(requirement -> {
                        throw new IllegalArgumentException(name + " needs " + requirement);
                    });
            faults.add(fault);
        }
        return faults;
    }

    private static FaultType named(String name) {
        for (FaultType each : values()) {
            if (each.option().equals(name)) {
                return each;
            }
        }
        throw new IllegalArgumentException("unknown fault '" + name + "'");
    }
}
