package io.flaredb.cli.daemon;

import io.flaredb.cli.command.Between;
import io.flaredb.pd.PdOptions;
import java.time.Duration;
import picocli.CommandLine.Option;

/** The scheduling options of every command that runs a placement driver. */
public final class SchedulingFlags {
    @Between(min = "3s", max = "1440m")
    @Option(
            names = "--max-store-down-time",
            defaultValue = "5m",
            description =
                    "Time without a heartbeat after which a store is down and its replicas are rebuilt on other stores, from 3s to 1440m. Use the same value on all PD members. Default: 5m.")
    private Duration downTime;

    @Between(min = "64KiB", max = "1024GiB")
    @Option(
            names = "--region-max-size",
            defaultValue = "1GiB",
            description =
                    "Size above which a region is split, from 64KiB to 1024GiB. Use the same value on all PD members; 'config set' overrides it. Default: 1GiB.")
    private long regionMaxSizeBytes;

    @Between(min = "1s", max = "1440m")
    @Option(
            names = "--region-merge-delay",
            defaultValue = "10m",
            description =
                    "Time after a split before a small region is merged, from 1s to 1440m. Use the same value on all PD members; 'config set' overrides it. Default: 10m.")
    private Duration mergeDelay;

    public PdOptions applyTo(PdOptions options) {
        return options.withMaxStoreDownTime(downTime)
                .withRegionMaxSizeBytes(regionMaxSizeBytes)
                .withRegionMergeDelay(mergeDelay);
    }
}
