package io.flaredb.cli.admin;

import io.flaredb.cli.command.AtMost;
import io.flaredb.cli.command.Between;
import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.JsonFields;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Table;
import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.ClusterSettings;
import io.flaredb.pd.execution.SchedulingAdmin;
import java.time.Duration;
import java.util.ArrayList;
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

    @Command(name = "show", description = "Show the cluster's settings.")
    static final class ShowConfig extends ClientCommand {
        @Override
        protected ExitCode run(FlareDb db, Output output) {
            ClusterSettings settings = db.cluster().settings();
            JsonFields json =
                    new JsonFields()
                            .add("replicas", settings.replicas())
                            .add("pd_members", settings.pdMembers())
                            .add("max_store_down_time_ms", settings.maxStoreDownTime().toMillis())
                            .add("cluster_version", settings.clusterVersion())
                            .add("region_max_size_bytes", settings.regionMaxSizeBytes())
                            .add("region_merge_delay_ms", settings.regionMergeDelay().toMillis())
                            .add("protected_prefixes", settings.protectedPrefixes());
            return output.result(json, () -> output.table(table(settings)));
        }

        private record Row(String name, Object value) {}

        private static Table<Row> table(ClusterSettings settings) {
            List<Row> rows = new ArrayList<>();
            rows.add(new Row("replicas", settings.replicas()));
            rows.add(
                    new Row(
                            "pd-members",
                            settings.pdMembers() == 0 ? "manual" : settings.pdMembers()));
            rows.add(new Row("max-store-down-time", duration(settings.maxStoreDownTime())));
            rows.add(new Row("cluster-version", settings.clusterVersion()));
            rows.add(new Row("region-max-size", Table.size(settings.regionMaxSizeBytes())));
            rows.add(new Row("region-merge-delay", duration(settings.regionMergeDelay())));
            settings.protectedPrefixes().forEach(key -> rows.add(new Row("protected-prefix", key)));
            return new Table<>(rows).column("SETTING", Row::name).column("VALUE", Row::value);
        }

        private static String duration(Duration duration) {
            long millis = duration.toMillis();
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
        @AtMost(SchedulingAdmin.MAX_REPLICAS)
        @Parameters(
                paramLabel = "N",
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
        @Between(min = "64KiB", max = "1024GiB")
        @Parameters(paramLabel = "SIZE", description = "From 64KiB to 1024GiB.")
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
        @Between(min = "1s", max = "1440m")
        @Parameters(paramLabel = "DURATION", description = "From 1s to 1440m.")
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
}
