package io.flaredb.cli.daemon;

import picocli.CommandLine.Option;

/** The {@code --unsafe-allow-data-loss} option of the commands that run a replicated store. */
public final class DataLossOption {
    @Option(
            names = "--unsafe-allow-data-loss",
            description =
                    "Start even if the data directory has lost acknowledged writes, for example"
                            + " after a restore from a backup. Use it only if no other store has"
                            + " replicas of this store's regions; otherwise keep this directory"
                            + " and start with a different --data-dir.")
    private boolean allowed;

    public boolean isAllowed() {
        return allowed;
    }
}
