package io.flaredb.cli.daemon;

import io.flaredb.cli.command.Converters;
import io.flaredb.server.watch.WatchLimits;
import java.time.Duration;
import java.util.List;
import picocli.CommandLine.Option;

/** The options that limit the watches of a store. */
public final class WatchFlags {
    @Option(
            names = "--watch-history-size",
            paramLabel = "SIZE",
            defaultValue = "1GiB",
            converter = HistorySizeConverter.class,
            description =
                    "Maximum size of the changes that the store keeps on disk for watches, from"
                            + " 64KiB to 1024GiB. It uses at most a tenth of the disk. Default:"
                            + " 1GiB.")
    private long historyBytes;

    @Option(
            names = "--watch-history-age",
            paramLabel = "DURATION",
            defaultValue = "1h",
            converter = HistoryAgeConverter.class,
            description =
                    "How long the store keeps changes for watches, from 1s to 8760h. A watcher"
                            + " that needs an older change receives a resync. Default: 1h.")
    private Duration historyAge = WatchLimits.DEFAULT.historyAge();

    @Option(
            names = "--max-watches",
            paramLabel = "N",
            defaultValue = "40000",
            converter = MaxWatchesConverter.class,
            description =
                    "Maximum number of watches on the store, from 1 to 1000000. A watch counts once"
                            + " per region. With TLS, one user may have half of them. Default:"
                            + " 40000.")
    private int maxWatches;

    public WatchLimits limits() {
        return WatchLimits.DEFAULT
                .withMaxWatches(maxWatches)
                .withHistoryBytes(historyBytes)
                .withHistoryAge(historyAge);
    }

    /** Returns these options as arguments for a child process. */
    public List<String> arguments() {
        return List.of(
                "--max-watches=" + maxWatches,
                "--watch-history-size=" + (historyBytes >> 10) + "KiB",
                "--watch-history-age=" + Math.ceilDiv(historyAge.toMillis(), 1_000) + "s");
    }

    static final class HistorySizeConverter extends Converters.Size {
        HistorySizeConverter() {
            super(64L << 10, 1L << 40, "64KiB and 1024GiB");
        }
    }

    static final class HistoryAgeConverter extends Converters.Durations {
        HistoryAgeConverter() {
            super(Duration.ofSeconds(1), Duration.ofDays(365), "1s and 8760h");
        }
    }

    static final class MaxWatchesConverter extends Converters.Count {
        MaxWatchesConverter() {
            super(1_000_000);
        }
    }
}
