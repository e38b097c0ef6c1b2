package io.flaredb.cli.logging;

import io.flaredb.cli.command.Converters;

/** The format of the log that a server writes to stderr. Each event is one line. */
public enum LogFormat {
    TEXT,
    JSON;

    static final class Converter extends Converters.Choice<LogFormat> {
        Converter() {
            super(values());
        }
    }
}
