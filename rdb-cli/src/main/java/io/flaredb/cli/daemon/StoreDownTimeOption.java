package io.flaredb.cli.daemon;

import io.flaredb.cli.command.Converters;
import io.flaredb.pd.PdOptions;
import java.time.Duration;
import java.util.List;
import picocli.CommandLine.Option;

/** The {@code --max-store-down-time} option of every command that runs a placement driver. */
public final class StoreDownTimeOption {
    @Option(
            names = "--max-store-down-time",
            paramLabel = "DURATION",
            defaultValue = "5m",
            converter = DownTimeConverter.class,
            description =
                    "Time without a heartbeat after which a store is down and its replicas are rebuilt on other stores, from 3s to 1440m. Use the same value on all PD members. Default: 5m.")
    private Duration downTime;

    public PdOptions applyTo(PdOptions options) {
        return options.withMaxStoreDownTime(downTime);
    }

    /** Returns this option as arguments for a child process. */
    public List<String> arguments() {
        return List.of("--max-store-down-time=" + downTime.toMillis() + "ms");
    }

    static final class DownTimeConverter extends Converters.Durations {
        DownTimeConverter() {
            super(PdOptions.MIN_STORE_DOWN_TIME, Duration.ofDays(1), "3s and 1440m");
        }
    }
}
