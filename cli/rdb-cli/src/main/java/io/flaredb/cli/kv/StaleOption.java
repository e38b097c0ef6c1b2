package io.flaredb.cli.kv;

import io.flaredb.client.CasKv;
import io.flaredb.client.FlareDb;
import io.flaredb.client.RawKv;
import picocli.CommandLine.Option;

/** The {@code --stale} option, which allows reads from followers. */
final class StaleOption {
    @Option(
            names = "--stale",
            description =
                    "Read from any replica. The result may be out of date, but the read does not"
                            + " need a leader.")
    private boolean stale;

    RawKv raw(FlareDb db) {
        return stale ? db.raw().stale() : db.raw();
    }

    CasKv cas(FlareDb db) {
        return stale ? db.cas().stale() : db.cas();
    }
}
