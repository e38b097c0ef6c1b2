package io.flaredb.cli.admin;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.command.Converters;
import io.flaredb.cli.kv.RangeOptions;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.RegionBoundary;
import io.flaredb.cli.output.Table;
import io.flaredb.cli.output.Uint64;
import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.RegionInfo;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.OptionalLong;
import java.util.stream.Collectors;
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
    record RegionListJson(List<RegionJson> regions) {}

    record RegionJson(
            Uint64 id,
            RegionBoundary startKey,
            RegionBoundary endKey,
            @Nullable String etcdKeySpace,
            Uint64 confVersion,
            Uint64 version,
            List<Uint64> stores,
            @Nullable Uint64 leaderStore,
            long term,
            long approximateSizeBytes,
            long approximateKeys,
            long appliedIndex,
            double readsPerSecond,
            double writesPerSecond,
            String health,
            @Nullable String problem) {}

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

    static final class SortColumnConverter extends Converters.Choice<SortColumn> {
        SortColumnConverter() {
            super(SortColumn.values());
        }
    }

    static final class RegionLimit extends Converters.Count {
        RegionLimit() {
            super(1_000_000);
        }
    }

    @Command(name = "list", description = "List all regions, or those of a key range.")
    static final class ListRegions extends ClientCommand {
        @Mixin private RangeOptions range;

        @Option(
                names = "--sort",
                paramLabel = "COLUMN",
                converter = SortColumnConverter.class,
                description =
                        "Sort by size, keys, reads or writes, highest first. Default: key order.")
        private @Nullable SortColumn sort;

        @Option(
                names = "--limit",
                paramLabel = "N",
                converter = RegionLimit.class,
                description = "List only the first N regions.")
        private int limit = Integer.MAX_VALUE;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            KeyRange keys = range.toRange(options);
            Stream<RegionInfo> selected =
                    db.cluster().regions().stream()
                            .filter(region -> !region.range().intersect(keys).isEmpty());
            if (sort != null) {
                selected = selected.sorted(Comparator.comparingDouble(sort::of).reversed());
            }
            List<RegionInfo> regions = selected.limit(limit).toList();
            if (output.isJson()) {
                output.json(new RegionListJson(json(regions)));
            } else {
                table(regions, output);
            }
            return ExitCode.OK;
        }
    }

    static List<RegionJson> json(List<RegionInfo> regions) {
        return regions.stream().map(RegionCommand::json).toList();
    }

    private static RegionJson json(RegionInfo region) {
        OptionalLong leader = region.leaderStoreId();
        Namespace keySpace = Namespace.startingAt(region.range().startInclusive());
        return new RegionJson(
                new Uint64(region.id()),
                new RegionBoundary(region.range().startInclusive()),
                new RegionBoundary(region.range().endExclusive()),
                keySpace == null ? null : keySpace.name(),
                new Uint64(region.epoch().confVersion()),
                new Uint64(region.epoch().version()),
                region.peerStoreIds().stream().map(Uint64::new).toList(),
                leader.isPresent() ? new Uint64(leader.getAsLong()) : null,
                region.term(),
                region.approximateSizeBytes(),
                region.approximateKeys(),
                region.appliedIndex(),
                region.rates().readsPerSecond(),
                region.rates().writesPerSecond(),
                name(region.health()),
                region.problem().isEmpty() ? null : region.problem());
    }

    static String name(RegionInfo.Health health) {
        return health.name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    private static void table(List<RegionInfo> regions, Output output) {
        Table table =
                new Table(
                        "REGION",
                        "FROM",
                        "TO",
                        "EPOCH",
                        "STORES",
                        "LEADER",
                        "TERM",
                        "SIZE",
                        "KEYS",
                        "READS/S",
                        "WRITES/S",
                        "HEALTH");
        for (RegionInfo region : regions) {
            table.add(
                    List.of(
                            Long.toUnsignedString(region.id()),
                            bound(region.range().startInclusive()),
                            bound(region.range().endExclusive()),
                            Long.toUnsignedString(region.epoch().confVersion())
                                    + '.'
                                    + Long.toUnsignedString(region.epoch().version()),
                            region.peerStoreIds().stream()
                                    .map(Long::toUnsignedString)
                                    .collect(Collectors.joining(",")),
                            region.leaderStoreId().isPresent()
                                    ? Long.toUnsignedString(region.leaderStoreId().getAsLong())
                                    : "-",
                            Long.toUnsignedString(region.term()),
                            Table.size(region.approximateSizeBytes()),
                            Long.toString(region.approximateKeys()),
                            rate(region.rates().readsPerSecond()),
                            rate(region.rates().writesPerSecond()),
                            name(region.health())));
        }
        table.lines().forEach(output::line);
    }

    static String bound(Bytes key) {
        return new RegionBoundary(key).toString();
    }

    /** Rounds up, so that only an idle region shows 0. */
    private static String rate(double perSecond) {
        return Long.toString((long) Math.ceil(perSecond));
    }
}
