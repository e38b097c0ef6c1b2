package io.flaredb.cli.admin;

import io.flaredb.bytes.Bytes;
import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.command.Converters;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Table;
import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.ClusterSettings;
import io.flaredb.pd.execution.SchedulingAdmin;
import java.time.Duration;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** Implements the {@code flaredb config} commands, which show and change a cluster's settings. */
@Command(
        name = "config",
        description = "Show and change the cluster's settings, or check a server's configuration.",
        subcommands = {
            ConfigCommand.ShowConfig.class,
            ConfigCommand.SetConfig.class,
            ConfigCommand.ProtectPrefix.class,
            ConfigCommand.UnprotectPrefix.class
        })
public final class ConfigCommand extends CommandGroup {
    record ConfigJson(
            int replicas,
            int pdMembers,
            long maxStoreDownTimeMs,
            int clusterVersion,
            long regionMaxSizeBytes,
            long regionMergeDelayMs,
            List<Bytes> protectedPrefixes) {}

    @Command(name = "show", description = "Show the cluster's settings.")
    static final class ShowConfig extends ClientCommand {
        @Override
        protected ExitCode run(FlareDb db, Output output) {
            ClusterSettings settings = db.cluster().settings();
            long downMillis = settings.maxStoreDownTime().toMillis();
            if (output.isJson()) {
                output.json(
                        new ConfigJson(
                                settings.replicas(),
                                settings.pdMembers(),
                                downMillis,
                                settings.clusterVersion(),
                                settings.regionMaxSizeBytes(),
                                settings.regionMergeDelay().toMillis(),
                                settings.protectedPrefixes()));
                return ExitCode.OK;
            }
            Table table = new Table("SETTING", "VALUE");
            table.add(List.of("replicas", String.valueOf(settings.replicas())));
            table.add(
                    List.of(
                            "pd-members",
                            settings.pdMembers() == 0
                                    ? "manual"
                                    : String.valueOf(settings.pdMembers())));
            table.add(List.of("max-store-down-time", duration(downMillis)));
            table.add(List.of("cluster-version", String.valueOf(settings.clusterVersion())));
            table.add(List.of("region-max-size", Table.size(settings.regionMaxSizeBytes())));
            table.add(
                    List.of(
                            "region-merge-delay",
                            duration(settings.regionMergeDelay().toMillis())));
            settings.protectedPrefixes()
                    .forEach(prefix -> table.add(List.of("protected-prefix", prefix.toString())));
            table.lines().forEach(output::line);
            return ExitCode.OK;
        }

        private static String duration(long millis) {
            if (millis % 60_000 == 0) {
                return millis / 60_000 + "m";
            }
            return millis % 1_000 == 0 ? millis / 1_000 + "s" : millis + "ms";
        }
    }

    @Command(
            name = "set",
            description = "Change a setting.",
            subcommands = {SetReplicas.class, SetRegionMaxSize.class, SetRegionMergeDelay.class})
    static final class SetConfig extends CommandGroup {}

    @Command(
            name = "replicas",
            description = "Set the number of replicas of each region.",
            footer =
                    "%nReturns at once. The repair scheduler then adds or removes replicas; see"
                            + " 'scheduler list'. A higher number is rejected if the cluster has too few stores.")
    static final class SetReplicas extends ClientCommand {
        @Parameters(
                paramLabel = "N",
                converter = ReplicaCount.class,
                description =
                        "From 1 to 7. A region with 3 replicas tolerates the loss of one store.")
        private int replicas;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            db.cluster().setReplicas(replicas);
            return output.acknowledge("changed");
        }
    }

    @Command(name = "region-max-size", description = "Set the size above which a region is split.")
    static final class SetRegionMaxSize extends ClientCommand {
        @Parameters(
                paramLabel = "SIZE",
                converter = Converters.RegionSize.class,
                description = "From 64KiB to 1024GiB.")
        private long bytes;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            db.cluster().setRegionMaxSize(bytes);
            return output.acknowledge("changed");
        }
    }

    @Command(
            name = "region-merge-delay",
            description = "Set the time after a split before a small region is merged.")
    static final class SetRegionMergeDelay extends ClientCommand {
        @Parameters(
                paramLabel = "DURATION",
                converter = Converters.MergeDelay.class,
                description = "From 1s to 1440m.")
        private Duration delay;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            db.cluster().setRegionMergeDelay(delay);
            return output.acknowledge("changed");
        }
    }

    @Command(name = "protect-prefix", description = "Keep all keys with a prefix in one region.")
    static final class ProtectPrefix extends ClientCommand {
        @Parameters(paramLabel = "PREFIX", description = "From 1 to 256 bytes.")
        private String prefix;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            db.cluster().protectPrefix(options.decode("PREFIX", prefix));
            return output.acknowledge("changed");
        }
    }

    @Command(name = "unprotect-prefix", description = "Allow splits inside a prefix again.")
    static final class UnprotectPrefix extends ClientCommand {
        @Parameters(paramLabel = "PREFIX", description = "From 1 to 256 bytes.")
        private String prefix;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            db.cluster().unprotectPrefix(options.decode("PREFIX", prefix));
            return output.acknowledge("changed");
        }
    }

    static final class ReplicaCount extends Converters.Count {
        ReplicaCount() {
            super(SchedulingAdmin.MAX_REPLICAS);
        }
    }
}
