package io.flaredb.cli.output;

/** The format of a command's result. */
public enum OutputFormat {
    /** Plain text with one value or entry per line. */
    TEXT,
    /** One JSON object per command. */
    JSON
}
