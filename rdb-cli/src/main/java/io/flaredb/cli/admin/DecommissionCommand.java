package io.flaredb.cli.admin;

import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.Converters;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.ProgressBar;
import io.flaredb.client.FlareDb;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.admin.SchedulerInfo;
import io.flaredb.client.admin.StoreInfo.Lifecycle;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.locks.LockSupport;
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
                        + " Rejected if fewer stores than replicas per region would remain.")
final class DecommissionCommand extends ClientCommand {
    private static final Duration POLL_INTERVAL = Duration.ofMillis(500);

    @Parameters(
            paramLabel = "STORE",
            converter = Converters.Unsigned64.class,
            description = "The store ID, as shown by 'store list'.")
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
        long total = replicasLeft(db.cluster());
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
        if (!output.isJson()) {
            output.line(
                    "%s is decommissioned; stop it, then run 'flaredb store remove %s'"
                            .formatted(name(), Long.toUnsignedString(store)));
        }
        return output.acknowledge("decommissioned");
    }

    private void awaitEmpty(Cluster cluster, long initial, ProgressBar bar) {
        long total = initial;
        while (true) {
            Lifecycle lifecycle = lifecycle(cluster);
            if (lifecycle == Lifecycle.ACTIVE) {
                throw new CommandException(
                        ExitCode.FAILED, "the decommissioning of " + name() + " was cancelled");
            }
            if (lifecycle == Lifecycle.DECOMMISSIONED) {
                bar.update(total, total, "");
                return;
            }
            long left = replicasLeft(cluster);
            total = Math.max(total, left);
            bar.update(total - left, total, obstacle(cluster).orElse(""));
            LockSupport.parkNanos(POLL_INTERVAL.toNanos());
            if (Thread.currentThread().isInterrupted()) {
                throw new CommandException(
                        ExitCode.FAILED, "interrupted; the decommissioning continues");
            }
        }
    }

    /** A store can be removed from the registry only after it has become empty. */
    private Lifecycle lifecycle(Cluster cluster) {
        return cluster.stores().stream()
                .filter(each -> each.id() == store)
                .map(each -> each.lifecycle())
                .findFirst()
                .orElse(Lifecycle.DECOMMISSIONED);
    }

    private long replicasLeft(Cluster cluster) {
        return cluster.regions().stream()
                .filter(region -> region.peerStoreIds().contains(store))
                .count();
    }

    /** Returns the reason why replicas are not moving, if the schedulers report one. */
    private Optional<String> obstacle(Cluster cluster) {
        SchedulerInfo repair = cluster.schedulers().getFirst();
        if (repair.paused()) {
            return Optional.of("waiting for 'flaredb scheduler resume " + repair.name() + "'");
        }
        return repair.steps().stream()
                .filter(step -> step.sourceStoreId().orElse(0) == store)
                .flatMap(step -> step.lastError().stream())
                .findFirst();
    }

    private String name() {
        return "store " + Long.toUnsignedString(store);
    }
}
