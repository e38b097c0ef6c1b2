package io.flaredb.cli.daemon;

import io.flaredb.cli.command.Converters;
import io.flaredb.server.watch.WatchLimits;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options that limit the watches of a store. */
public final class WatchFlags {
    @Option(
            names = "--watch-history-size",
            paramLabel = "SIZE",
            converter = Converters.BufferSize.class,
            description =
                    "Heap for the recent changes of watched regions, from 64KiB to 4GiB."
                            + " A watcher that falls further behind receives a"
                            + " resync. Default: 64MiB, or an eighth of the heap if that is less.")
    private @Nullable Long historyBytes;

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
        WatchLimits limits = WatchLimits.DEFAULT.withMaxWatches(maxWatches);
        return historyBytes == null ? limits : limits.withHistoryBytes(historyBytes);
    }

    /** Returns these options as arguments for a child process. */
    public List<String> arguments() {
        List<String> arguments = new ArrayList<>(List.of("--max-watches=" + maxWatches));
        if (historyBytes != null) {
            arguments.add("--watch-history-size=" + (historyBytes >> 10) + "KiB");
        }
        return arguments;
    }

    static final class MaxWatchesConverter extends Converters.Count {
        MaxWatchesConverter() {
            super(1_000_000);
        }
    }
}
