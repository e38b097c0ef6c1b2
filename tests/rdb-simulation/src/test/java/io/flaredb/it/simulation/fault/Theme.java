package io.flaredb.it.simulation.fault;

import static io.flaredb.it.simulation.fault.Command.ADD_PEER;
import static io.flaredb.it.simulation.fault.Command.MERGE;
import static io.flaredb.it.simulation.fault.Command.RELOCATE;
import static io.flaredb.it.simulation.fault.Command.REMOVE_PEER;
import static io.flaredb.it.simulation.fault.Command.SPLIT;
import static io.flaredb.it.simulation.fault.Command.TOGGLE_DECOMMISSION;
import static io.flaredb.it.simulation.fault.Command.TRANSFER_LEADER;

import io.flaredb.it.simulation.world.World;
import java.util.ArrayList;
import java.util.List;

/**
 * The part of the system on which a seed spends its time. A deep schedule needs several choices
 * together, such as many stores, five replicas and frequent moves. Independent choices would rarely
 * combine them.
 */
public enum Theme {
    /** Many clients on a small cluster whose layout seldom changes. */
    REQUESTS(1, 0.3, 0.8),
    /** Splits and merges. */
    RANGES(0.55, 0.9, 0.7),
    /** Configuration changes in a large cluster. */
    MEMBERSHIP(0.15, 0.95, 0.25),
    EVERYTHING(0.8, 0.7, 0.5);

    private static final List<List<Command>> GROUPS =
            List.of(
                    List.of(SPLIT, MERGE),
                    List.of(ADD_PEER, REMOVE_PEER),
                    List.of(RELOCATE),
                    List.of(TRANSFER_LEADER),
                    List.of(TOGGLE_DECOMMISSION));

    private final double busyShare;

    /** The share of the episodes that have commands. */
    final double commandShare;

    /** The share of the episodes that restore the layout of their regions. */
    final double restoreShare;

    Theme(double busyShare, double commandShare, double restoreShare) {
        this.restoreShare = restoreShare;
        this.busyShare = busyShare;
        this.commandShare = commandShare;
    }

    public static Theme choose(World world) {
        return world.pick(
                List.of(
                        REQUESTS,
                        REQUESTS,
                        REQUESTS,
                        RANGES,
                        RANGES,
                        MEMBERSHIP,
                        MEMBERSHIP,
                        EVERYTHING));
    }

    /** Without busy clients, the nemesis gets further, and no write hides a missing event. */
    public boolean choosesBusyClients(World world) {
        return world.chance(busyShare);
    }

    public int chooseStores(World world) {
        return world.pick(
                switch (this) {
                    case REQUESTS -> List.of(3, 3, 3, 4);
                    case RANGES -> List.of(3, 3, 4);
                    case MEMBERSHIP -> List.of(4, 6, 7, 8);
                    case EVERYTHING -> List.of(3, 4, 5, 6);
                });
    }

    /** Returns commands in groups, because one alone would soon have no target. */
    List<List<Command>> chooseCommands(World world) {
        List<List<Command>> groups =
                new ArrayList<>(world.pickAbout(this == EVERYTHING ? 0.7 : 0.25, GROUPS));
        switch (this) {
            case REQUESTS, EVERYTHING -> {}
            case RANGES -> {
                groups.add(List.of(SPLIT, SPLIT, MERGE));
                groups.add(world.chance(0.7) ? List.of(RELOCATE) : List.of(ADD_PEER, REMOVE_PEER));
            }
            case MEMBERSHIP -> groups.add(List.of(RELOCATE, RELOCATE));
        }
        return groups;
    }
}
