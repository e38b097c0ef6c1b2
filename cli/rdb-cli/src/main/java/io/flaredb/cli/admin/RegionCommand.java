package io.flaredb.cli.admin;

import com.google.common.base.Strings;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.cli.command.AtMost;
import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.kv.RangeOptions;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.JsonFields;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.RegionBoundary;
import io.flaredb.cli.output.Table;
import io.flaredb.cli.output.Uint64;
import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.RegionInfo;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Groups the {@code flaredb region} commands and implements {@code region list}. */
@Command(
        name = "region",
        description = "List, split, merge and check regions, and move their replicas.",
        subcommands = {
            RegionCommand.ListRegions.class,
            CheckConsistencyCommand.class,
            RegionChangeCommands.Split.class,
            RegionChangeCommands.Merge.class,
            RegionChangeCommands.TransferLeader.class,
            RegionChangeCommands.AddPeer.class,
            RegionChangeCommands.RemovePeer.class
        })
public final class RegionCommand extends CommandGroup {

    enum SortColumn {
        SIZE,
        KEYS,
        READS,
        WRITES;

        double of(RegionInfo region) {
            return switch (this) {
                case SIZE -> (double) region.approximateSizeBytes();
                case KEYS -> (double) region.approximateKeys();
                case READS -> region.rates().readsPerSecond();
                case WRITES -> region.rates().writesPerSecond();
            };
        }
    }

    @Command(name = "list", description = "List all regions, or those of a key range.")
    static final class ListRegions extends ClientCommand {
        @Mixin private RangeOptions range;

        @Option(
                names = "--sort",
                paramLabel = "COLUMN",
                description =
                        "Sort by size, keys, reads or writes, highest first. Default: key order.")
        private @Nullable SortColumn sort;

        @AtMost(1_000_000)
        @Option(names = "--limit", description = "List only the first N regions.")
        private int limit = Integer.MAX_VALUE;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            KeyRange keys = range.toRange(options);
            Stream<RegionInfo> selected =
                    db.cluster().regions().stream()
                            // The range of a region is empty if its boundaries are hidden.
                            .filter(region ->
                                    keys.contains(region.range().startInclusive())
                                            || !region.range().intersect(keys).isEmpty());
            if (sort != null) {
                selected = selected.sorted(Comparator.comparingDouble(sort::of).reversed());
            }
            return output.list(
                    "regions", table(selected.limit(limit).toList()), RegionCommand::json);
        }
    }

    static JsonFields json(RegionInfo region) {
        Namespace keySpace = Namespace.startingAt(region.range().startInclusive());
        return new JsonFields()
                .addUnsigned("id", region.id())
                .add("start_key", new RegionBoundary(region.range().startInclusive()))
                .add("end_key", new RegionBoundary(region.range().endExclusive()))
                .add("etcd_key_space", keySpace == null ? null : keySpace.name())
                .addUnsigned("conf_version", region.epoch().confVersion())
                .addUnsigned("version", region.epoch().version())
                .add("stores", region.peerStoreIds().stream().map(Uint64::new).toList())
                .add("leader_store", region.leaderStoreId())
                .add("term", region.term())
                .add("approximate_size_bytes", region.approximateSizeBytes())
                .add("approximate_keys", region.approximateKeys())
                .add("applied_index", region.appliedIndex())
                .add("reads_per_second", region.rates().readsPerSecond())
                .add("writes_per_second", region.rates().writesPerSecond())
                .add("health", region.health())
                .add("problem", Strings.emptyToNull(region.problem()));
    }

    private static Table<RegionInfo> table(List<RegionInfo> regions) {
        return new Table<>(regions)
                .unsigned("REGION", RegionInfo::id)
                .column("FROM", region -> new RegionBoundary(region.range().startInclusive()))
                .column("TO", region -> new RegionBoundary(region.range().endExclusive()))
                .column("EPOCH", RegionCommand::epoch)
                .column("STORES", region -> Uint64.join(region.peerStoreIds()))
                .column("LEADER", RegionInfo::leaderStoreId)
                .unsigned("TERM", RegionInfo::term)
                .column("SIZE", region -> Table.size(region.approximateSizeBytes()))
                .column("KEYS", RegionInfo::approximateKeys)
                .column("READS/S", region -> rate(region.rates().readsPerSecond()))
                .column("WRITES/S", region -> rate(region.rates().writesPerSecond()))
                .column("HEALTH", RegionInfo::health);
    }

    private static String epoch(RegionInfo region) {
        return new Uint64(region.epoch().confVersion())
                + "."
                + new Uint64(region.epoch().version());
    }

    /** Rounds up, so that only an idle region shows 0. */
    private static String rate(double perSecond) {
        return Long.toString((long) Math.ceil(perSecond));
    }
}
