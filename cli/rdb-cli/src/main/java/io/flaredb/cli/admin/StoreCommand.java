package io.flaredb.cli.admin;

import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.command.Converters;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Table;
import io.flaredb.cli.output.Uint64;
import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.proto.label.StoreLabels;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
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
    record StoreListJson(List<StoreJson> stores) {}

    /** The nullable components are null until PD has received a heartbeat from the store. */
    record StoreJson(
            Uint64 id,
            String address,
            String state,
            @Nullable String lastHeartbeat,
            @Nullable Long capacityBytes,
            @Nullable Long availableBytes,
            @Nullable Long usedBytes,
            @Nullable Integer regionCount,
            @Nullable Boolean writable,
            String lifecycle,
            Map<String, String> labels,
            VersionJson version) {}

    @Command(name = "list", description = "List all stores.")
    static final class ListStores extends ClientCommand {
        @Override
        protected ExitCode run(FlareDb db, Output output) {
            List<StoreInfo> stores = db.cluster().stores();
            if (output.isJson()) {
                output.json(new StoreListJson(json(stores)));
            } else {
                table(stores, output);
            }
            return ExitCode.OK;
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
        @Parameters(
                paramLabel = "STORE",
                converter = Converters.Unsigned64.class,
                description = "The store ID, as shown by 'store list'.")
        private long store;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            db.cluster().removeStore(store);
            return output.acknowledge("removed");
        }
    }

    static List<StoreJson> json(List<StoreInfo> stores) {
        return stores.stream().map(StoreCommand::json).toList();
    }

    private static StoreJson json(StoreInfo store) {
        Optional<StoreInfo.Stats> stats = store.stats();
        return new StoreJson(
                new Uint64(store.id()),
                store.address(),
                name(store.state()),
                store.lastHeartbeat()
                        .map(time -> time.truncatedTo(ChronoUnit.SECONDS).toString())
                        .orElse(null),
                stats.map(StoreInfo.Stats::capacityBytes).orElse(null),
                stats.map(StoreInfo.Stats::availableBytes).orElse(null),
                stats.map(StoreInfo.Stats::usedBytes).orElse(null),
                stats.map(StoreInfo.Stats::regionCount).orElse(null),
                stats.map(StoreInfo.Stats::writable).orElse(null),
                name(store.lifecycle()),
                store.labels(),
                VersionJson.of(store.version()));
    }

    static void table(List<StoreInfo> stores, Output output) {
        Table table =
                new Table(
                        "STORE",
                        "ADDRESS",
                        "STATE",
                        "REGIONS",
                        "USED",
                        "AVAILABLE",
                        "VERSION",
                        "LABELS");
        for (StoreInfo store : stores) {
            List<String> row = new ArrayList<>();
            row.add(Long.toUnsignedString(store.id()));
            row.add(store.address());
            row.add(state(store));
            Optional<StoreInfo.Stats> stats = store.stats();
            row.add(stats.map(s -> String.valueOf(s.regionCount())).orElse("-"));
            row.add(stats.map(s -> Table.size(s.usedBytes())).orElse("-"));
            row.add(stats.map(s -> Table.size(s.availableBytes())).orElse("-"));
            row.add(VersionJson.of(store.version()).text());
            row.add(store.labels().isEmpty() ? "-" : StoreLabels.format(store.labels()));
            table.add(row);
        }
        table.lines().forEach(output::line);
    }

    private static String state(StoreInfo store) {
        if (store.lifecycle() != StoreInfo.Lifecycle.ACTIVE) {
            return name(store.lifecycle())
                    + (store.state() == StoreInfo.State.UP ? "" : " (" + name(store.state()) + ")");
        }
        boolean readOnly = store.stats().isPresent() && !store.stats().get().writable();
        return name(store.state()) + (readOnly ? " (read-only)" : "");
    }

    private static String name(Enum<?> constant) {
        return constant.name().toLowerCase(Locale.ROOT);
    }
}
