package io.flaredb.cli.command;

import java.time.Duration;

/** Base class for commands that move much data, and must outlast elections and write stalls. */
public abstract class BulkCommand extends ClientCommand {
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(30);

    @Override
    protected final Duration connectTimeout() {
        return options.timeout(REQUEST_TIMEOUT);
    }

    @Override
    protected final Duration defaultTimeout() {
        return REQUEST_TIMEOUT;
    }
}
