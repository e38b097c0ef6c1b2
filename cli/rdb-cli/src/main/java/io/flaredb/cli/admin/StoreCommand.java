package io.flaredb.cli.admin;

import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.JsonFields;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Table;
import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.client.admin.StoreInfo.Stats;
import io.flaredb.proto.label.StoreLabels;
import java.util.List;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/**
 * Implements the {@code flaredb store} commands, which list, compact, decommission and remove
 * stores.
 */
@Command(
        name = "store",
        description = "List, compact, decommission and remove stores.",
        subcommands = {
            StoreCommand.ListStores.class,
            CompactCommand.class,
            DecommissionCommand.class,
            StoreCommand.RemoveStore.class
        })
public final class StoreCommand extends CommandGroup {

    @Command(name = "list", description = "List all stores.")
    static final class ListStores extends ClientCommand {
        @Override
        protected ExitCode run(FlareDb db, Output output) {
            return output.list("stores", table(db.cluster().stores()), StoreCommand::json);
        }
    }

    @Command(
            name = "remove",
            description = "Permanently remove a decommissioned store from the cluster.",
            footer =
                    "%nRejected while the store is running, while it holds a replica (see 'store"
                            + " decommission'), or while any region has no leader. The data directory of"
                            + " a removed store cannot be used again.")
    static final class RemoveStore extends ClientCommand {
        @Parameters(paramLabel = "STORE", description = "The store ID, as shown by 'store list'.")
        private long store;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            db.cluster().removeStore(store);
            return output.acknowledge("removed");
        }
    }

    /** The statistics are null until PD has received a heartbeat from the store. */
    static JsonFields json(StoreInfo store) {
        Optional<Stats> stats = store.stats();
        return new JsonFields()
                .addUnsigned("id", store.id())
                .add("address", store.address())
                .add("state", store.state())
                .add("last_heartbeat", store.lastHeartbeat())
                .add("capacity_bytes", stats.map(Stats::capacityBytes))
                .add("available_bytes", stats.map(Stats::availableBytes))
                .add("used_bytes", stats.map(Stats::usedBytes))
                .add("region_count", stats.map(Stats::regionCount))
                .add("writable", stats.map(Stats::writable))
                .add("lifecycle", store.lifecycle())
                .add("labels", store.labels())
                .add("version", VersionJson.of(store.version()));
    }

    static Table<StoreInfo> table(List<StoreInfo> stores) {
        return new Table<>(stores)
                .unsigned("STORE", StoreInfo::id)
                .column("ADDRESS", StoreInfo::address)
                .column("STATE", StoreCommand::state)
                .column("REGIONS", store -> store.stats().map(Stats::regionCount))
                .column("USED", store -> store.stats().map(Stats::usedBytes).map(Table::size))
                .column(
                        "AVAILABLE",
                        store -> store.stats().map(Stats::availableBytes).map(Table::size))
                .column("VERSION", store -> VersionJson.of(store.version()).text())
                .column(
                        "LABELS",
                        store ->
                                store.labels().isEmpty()
                                        ? null
                                        : StoreLabels.format(store.labels()));
    }

    private static String state(StoreInfo store) {
        if (store.lifecycle() != StoreInfo.Lifecycle.ACTIVE) {
            return Output.nameOf(store.lifecycle())
                    + (store.state() == StoreInfo.State.UP
                            ? ""
                            : " (" + Output.nameOf(store.state()) + ")");
        }
        boolean readOnly = store.stats().isPresent() && !store.stats().get().writable();
        return Output.nameOf(store.state()) + (readOnly ? " (read-only)" : "");
    }
}
