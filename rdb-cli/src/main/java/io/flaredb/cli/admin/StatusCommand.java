package io.flaredb.cli.admin;

import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Uint64;
import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.StoreInfo;
import java.util.List;
import picocli.CommandLine.Command;

/** Implements {@code flaredb status}, which summarizes the cluster. */
@Command(
        name = "status",
        description = "Show the cluster ID, the stores and the number of regions.")
public final class StatusCommand extends ClientCommand {
    record StatusJson(
            String pd,
            Uint64 clusterId,
            List<StoreCommand.StoreJson> stores,
            List<RegionCommand.RegionJson> regions) {}

    @Override
    protected ExitCode run(FlareDb db, Output output) {
        Cluster cluster = db.cluster();
        long clusterId = cluster.clusterId();
        List<StoreInfo> stores = cluster.stores();
        List<RegionInfo> regions = cluster.regions();
        if (output.isJson()) {
            output.json(
                    new StatusJson(
                            pd.text(),
                            new Uint64(clusterId),
                            StoreCommand.json(stores),
                            RegionCommand.json(regions)));
            return ExitCode.OK;
        }
        long up = stores.stream().filter(s -> s.state() == StoreInfo.State.UP).count();
        output.line("pd       " + pd.text());
        output.line("cluster  " + Long.toUnsignedString(clusterId));
        output.line("stores   " + stores.size() + " (" + up + " up)");
        output.line("regions  " + regions.size());
        if (!stores.isEmpty()) {
            output.line("");
            StoreCommand.table(stores, output);
        }
        return ExitCode.OK;
    }
}
