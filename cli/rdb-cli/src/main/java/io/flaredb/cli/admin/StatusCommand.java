package io.flaredb.cli.admin;

import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Uint64;
import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.admin.ClusterHealth;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.ServerVersion;
import io.flaredb.client.admin.StoreInfo;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;

/** Implements {@code flaredb status}, which summarizes the cluster. */
@Command(
        name = "status",
        description = {
            "Show the health of the cluster, its stores and the number of regions.",
            "Exits with 5 if the cluster cannot serve all writes."
        })
public final class StatusCommand extends ClientCommand {
    record StatusJson(
            String pd,
            Uint64 clusterId,
            @Nullable Integer clusterVersion,
            String health,
            List<String> problems,
            List<String> warnings,
            List<StoreCommand.StoreJson> stores,
            List<RegionCommand.RegionJson> regions) {}

    @Override
    protected ExitCode run(FlareDb db, Output output) {
        Cluster cluster = db.cluster();
        long clusterId = cluster.clusterId();
        ClusterHealth health = cluster.health();
        List<StoreInfo> stores = health.stores();
        List<RegionInfo> regions = health.regions();
        Integer version = health.pdAvailable() ? cluster.settings().clusterVersion() : null;
        if (output.isJson()) {
            output.json(
                    new StatusJson(
                            pd.text(),
                            new Uint64(clusterId),
                            version,
                            HealthCommand.summary(health),
                            health.problems(),
                            health.warnings(),
                            StoreCommand.json(stores),
                            RegionCommand.json(regions)));
            return HealthCommand.exitCode(health);
        }
        long up = stores.stream().filter(s -> s.state() == StoreInfo.State.UP).count();
        output.line("pd       " + pd.text());
        output.line("cluster  " + Long.toUnsignedString(clusterId));
        if (version != null) {
            output.line("version  " + version + describePendingUpgrade(version, stores, cluster));
            output.line("stores   " + stores.size() + " (" + up + " up)");
            output.line("regions  " + regions.size());
        }
        output.line("health   " + HealthCommand.summary(health));
        HealthCommand.printFindings(health, output);
        if (!stores.isEmpty()) {
            output.line("");
            StoreCommand.table(stores, output);
        }
        return HealthCommand.exitCode(health);
    }

    /** Names the stores, or else the PD members, that keep the cluster version from rising. */
    private static String describePendingUpgrade(
            int version, List<StoreInfo> stores, Cluster cluster) {
        List<String> old =
                stores.stream()
                        .filter(store -> store.version().maxClusterVersion() <= version)
                        .map(store -> "store " + Long.toUnsignedString(store.id()))
                        .toList();
        if (old.size() == stores.size()) {
            return "";
        }
        if (old.isEmpty()) {
            old =
                    cluster.pdMembers().stream()
                            .filter(member ->
                                    member.version()
                                                    .map(ServerVersion::maxClusterVersion)
                                                    .orElse(version)
                                            <= version)
                            .map(member -> "PD member " + Long.toUnsignedString(member.id()))
                            .toList();
        }
        return old.isEmpty() ? "" : " (the upgrade is waiting for " + String.join(", ", old) + ")";
    }
}
