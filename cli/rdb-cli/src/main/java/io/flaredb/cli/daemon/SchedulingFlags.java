package io.flaredb.cli.daemon;

import io.flaredb.cli.command.Converters;
import io.flaredb.pd.PdOptions;
import java.time.Duration;
import java.util.List;
import picocli.CommandLine.Option;

/** The scheduling options of every command that runs a placement driver. */
public final class SchedulingFlags {
    @Option(
            names = "--max-store-down-time",
            paramLabel = "DURATION",
            defaultValue = "5m",
            converter = DownTimeConverter.class,
            description =
                    "Time without a heartbeat after which a store is down and its replicas are rebuilt on other stores, from 3s to 1440m. Use the same value on all PD members. Default: 5m.")
    private Duration downTime;

    @Option(
            names = "--region-max-size",
            paramLabel = "SIZE",
            defaultValue = "1GiB",
            converter = Converters.RegionSize.class,
            description =
                    "Size above which a region is split, from 64KiB to 1024GiB. Use the same value on all PD members; 'config set' overrides it. Default: 1GiB.")
    private long regionMaxSizeBytes;

    @Option(
            names = "--region-merge-delay",
            paramLabel = "DURATION",
            defaultValue = "10m",
            converter = Converters.MergeDelay.class,
            description =
                    "Time after a split before a small region is merged, from 1s to 1440m. Use the same value on all PD members; 'config set' overrides it. Default: 10m.")
    private Duration mergeDelay;

    public PdOptions applyTo(PdOptions options) {
        return options.withMaxStoreDownTime(downTime)
                .withRegionMaxSizeBytes(regionMaxSizeBytes)
                .withRegionMergeDelay(mergeDelay);
    }

    /** Returns these options as arguments for a child process. */
    public List<String> arguments() {
        return List.of(
                "--max-store-down-time=" + downTime.toMillis() + "ms",
                "--region-max-size=" + regionMaxSizeBytes / 1024 + "KiB",
                "--region-merge-delay=" + mergeDelay.toMillis() + "ms");
    }

    static final class DownTimeConverter extends Converters.Durations {
        DownTimeConverter() {
            super(PdOptions.MIN_STORE_DOWN_TIME, Duration.ofDays(1), "3s and 1440m");
        }
    }
}
