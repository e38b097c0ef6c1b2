package io.flaredb.cli.daemon;

import io.flaredb.cli.command.AtMost;
import io.flaredb.cli.command.Between;
import io.flaredb.server.watch.WatchLimits;
import java.time.Duration;
import picocli.CommandLine.Option;

/** The options that limit the watches of a store. */
public final class WatchFlags {
    @Between(min = "64KiB", max = "1024GiB")
    @Option(
            names = "--watch-history-size",
            defaultValue = "1GiB",
            description =
                    "Maximum size of the changes that the store keeps on disk for watches, from"
                            + " 64KiB to 1024GiB. It uses at most a tenth of the disk. Default:"
                            + " 1GiB.")
    private long historyBytes;

    @Between(min = "1s", max = "8760h")
    @Option(
            names = "--watch-history-age",
            defaultValue = "1h",
            description =
                    "How long the store keeps changes for watches, from 1s to 8760h. A watcher"
                            + " that needs an older change receives a resync. Default: 1h.")
    private Duration historyAge = WatchLimits.DEFAULT.historyAge();

    @AtMost(1_000_000)
    @Option(
            names = "--max-watches",
            defaultValue = "40000",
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
}
