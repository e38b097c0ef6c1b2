package io.flaredb.cli.admin;

import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.JsonFields;
import io.flaredb.cli.output.Output;
import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.admin.ClusterHealth;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.ServerVersion;
import io.flaredb.client.admin.StoreInfo;
import java.util.List;
import picocli.CommandLine.Command;

/** Implements {@code flaredb status}, which summarizes the cluster. */
@Command(
        name = "status",
        description = {
            "Show the health of the cluster, its stores and the number of regions.",
            "Exits with 5 if the cluster cannot serve all writes."
        })
public final class StatusCommand extends ClientCommand {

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
                    new JsonFields()
                            .add("pd", pd.text())
                            .addUnsigned("cluster_id", clusterId)
                            .add("cluster_version", version)
                            .add("health", HealthCommand.summary(health))
                            .add("problems", health.problems())
                            .add("warnings", health.warnings())
                            .add("advice", health.advice())
                            .add("stores", stores.stream().map(StoreCommand::json).toList())
                            .add("regions", regions.stream().map(RegionCommand::json).toList()));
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
            output.table(StoreCommand.table(stores));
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
