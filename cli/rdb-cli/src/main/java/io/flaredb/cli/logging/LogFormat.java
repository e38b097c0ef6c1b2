package io.flaredb.cli.logging;

/** The format of the log that a server writes to stderr. Each event is one line. */
public enum LogFormat {
    TEXT,
    JSON
}
