package io.flaredb.it.simulation.fault;

import io.flaredb.it.simulation.world.World;
import java.util.List;

/**
 * The kinds of faults and commands that a seed or an episode uses (Groce et al., "Swarm Testing",
 * 2012). A deep schedule repeats the same few kinds, and some states need a kind to be absent.
 */
record Swarm(Theme theme, List<Fault> faults, List<Fault> outages, List<List<Command>> commands) {
    static Swarm choose(World world, Theme theme) {
        return new Swarm(
                theme,
                world.pickAbout(0.4, List.of(Fault.values())),
                world.pickAbout(0.4, Fault.OUTAGES),
                theme.chooseCommands(world));
    }

    /** Returns a subset for one episode. */
    Swarm narrow(World world) {
        return new Swarm(theme, world.pickSome(faults), outages, world.pickAbout(0.8, commands));
    }

    Command pickCommand(World world) {
        return world.pick(commands.stream().flatMap(List::stream).toList());
    }
}
