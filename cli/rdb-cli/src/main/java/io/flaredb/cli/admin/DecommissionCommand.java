package io.flaredb.cli.admin;

import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.ProgressBar;
import io.flaredb.client.FlareDb;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.admin.PdMemberInfo;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.SchedulerInfo;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.client.admin.StoreInfo.Lifecycle;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Implements {@code flaredb store decommission}, which moves all replicas off a store. */
@Command(
        name = "decommission",
        description = "Move all replicas off a store, so that it can be stopped.",
        footer =
                "%nShows the progress on stderr and returns when the store is empty and its PD member, if any, has been replaced. The cluster"
                        + " continues if the command is interrupted; run it again to keep waiting."
                        + " Rejected if too few stores for the replicas or too few nodes for the PD members would remain.")
final class DecommissionCommand extends ClientCommand {
    private static final Duration POLL_INTERVAL = Duration.ofMillis(500);

    @Parameters(paramLabel = "STORE", description = "The store ID, as shown by 'store list'.")
    private long store;

    @Option(names = "--no-wait", description = "Return as soon as the decommissioning has started.")
    private boolean noWait;

    @Option(
            names = "--cancel",
            description = "Make the store active again. It then receives replicas again.")
    private boolean cancel;

    @Override
    protected ExitCode run(FlareDb db, Output output) {
        if (cancel) {
            db.cluster().cancelDecommission(store);
            return output.acknowledge("cancelled");
        }
        long total = regionsLeft(db.cluster()).size();
        db.cluster().decommissionStore(store);
        if (noWait) {
            return output.acknowledge("started");
        }
        try (ProgressBar bar = new ProgressBar(options.environment().err(), "replicas moved")) {
            awaitEmpty(db.cluster(), total, bar);
        } catch (UnavailableException e) {
            throw new CommandException(
                    ExitCode.OUTCOME_UNKNOWN,
                    "the decommissioning has started, but its progress is unknown; run this command again: "
                            + e.getMessage());
        }
        return output.result(
                Map.of("decommissioned", true),
                "%s is decommissioned; stop it, then run 'flaredb store remove %s'"
                        .formatted(name(), Long.toUnsignedString(store)));
    }

    private void awaitEmpty(Cluster cluster, long initial, ProgressBar bar) {
        long total = initial;
        while (true) {
            List<StoreInfo> stores = cluster.stores();
            StoreInfo leaving =
                    stores.stream().filter(each -> each.id() == store).findFirst().orElse(null);
            // A store can be removed from the registry only after it has become empty.
            if (leaving == null || leaving.lifecycle() == Lifecycle.DECOMMISSIONED) {
                bar.update(total, total, "");
                return;
            }
            if (leaving.lifecycle() == Lifecycle.ACTIVE) {
                throw new CommandException(
                        ExitCode.FAILED, "the decommissioning of " + name() + " was cancelled");
            }
            List<RegionInfo> left = regionsLeft(cluster);
            total = Math.max(total, left.size());
            Optional<String> obstacle =
                    left.isEmpty()
                            ? memberObstacle(leaving.address(), cluster.pdMembers())
                            : replicaObstacle(
                                    store,
                                    left,
                                    stores,
                                    cluster.settings().replicas(),
                                    cluster.schedulers().getFirst());
            bar.update(total - left.size(), total, obstacle.orElse(""));
            LockSupport.parkNanos(POLL_INTERVAL.toNanos());
            if (Thread.currentThread().isInterrupted()) {
                throw new CommandException(
                        ExitCode.FAILED, "interrupted; the decommissioning continues");
            }
        }
    }

    private List<RegionInfo> regionsLeft(Cluster cluster) {
        return cluster.regions().stream()
                .filter(region -> region.peerStoreIds().contains(store))
                .toList();
    }

    /** Returns the reason why the remaining replicas of a store are not moving, if one is known. */
    static Optional<String> replicaObstacle(
            long store,
            List<RegionInfo> left,
            List<StoreInfo> stores,
            int replicas,
            SchedulerInfo repair) {
        if (repair.paused()) {
            return Optional.of("waiting for 'flaredb scheduler resume " + repair.name() + "'");
        }
        long usable = stores.stream().filter(DecommissionCommand::canReceiveReplicas).count();
        if (usable < replicas) {
            return Optional.of(
                    "waiting for a store: replicas is %d, but the number of other stores that are up, writable and not decommissioned is %d; see 'flaredb store list'"
                            .formatted(replicas, usable));
        }
        return Stream.concat(
                        left.stream()
                                .filter(region -> region.health() == RegionInfo.Health.UNAVAILABLE)
                                .map(region ->
                                        "waiting for region %s, which is unavailable; see 'flaredb health'"
                                                .formatted(Long.toUnsignedString(region.id()))),
                        repair.steps().stream()
                                .filter(step -> step.sourceStoreId().orElse(0) == store)
                                .flatMap(step -> step.lastError().stream()))
                .findFirst();
    }

    private static boolean canReceiveReplicas(StoreInfo store) {
        return store.state() == StoreInfo.State.UP
                && store.lifecycle() == Lifecycle.ACTIVE
                && store.stats().map(StoreInfo.Stats::writable).orElse(true);
    }

    /** Returns what the PD member at an address needs before it can leave, if there is one. */
    static Optional<String> memberObstacle(String address, List<PdMemberInfo> members) {
        boolean othersAreUp =
                members.stream()
                        .filter(member -> !member.address().equals(address))
                        .allMatch(member ->
                                member.state() == PdMemberInfo.State.UP
                                        || member.state() == PdMemberInfo.State.JOINING);
        return members.stream()
                .filter(member -> member.address().equals(address))
                .findFirst()
                .map(member ->
                        "waiting until PD member %s is replaced, which needs %s; see 'flaredb pd member list'"
                                .formatted(
                                        Long.toUnsignedString(member.id()),
                                        othersAreUp
                                                ? "a node that is up, writable and runs no member"
                                                : "a spare node and a majority of the members, but another member is not up"));
    }

    private String name() {
        return "store " + Long.toUnsignedString(store);
    }
}
