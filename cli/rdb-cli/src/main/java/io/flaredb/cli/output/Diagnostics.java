package io.flaredb.cli.output;

import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileSystemException;
import java.nio.file.NoSuchFileException;
import org.jspecify.annotations.Nullable;

/** Prints errors and warnings to stderr, one line each. Thread-safe. */
public final class Diagnostics {
    /** The start of every diagnostic line. */
    public static final String PREFIX = "flaredb: ";

    private Diagnostics() {}

    /** Prints the message as one line and flushes the stream. */
    public static void print(PrintStream err, String message) {
        err.print(PREFIX + oneLine(message) + '\n');
        err.flush();
    }

    /** Replaces each line break with {@code " | "}. Returns an empty string for null. */
    public static String oneLine(@Nullable String text) {
        return text == null ? "" : text.strip().replaceAll("\\s*\\R\\s*", " | ");
    }

    /** Describes an I/O error without the file name, which the JDK's messages include. */
    public static String reason(IOException failure) {
        if (failure instanceof NoSuchFileException) {
            return "no such file";
        }
        if (failure instanceof AccessDeniedException) {
            return "permission denied";
        }
        return failure instanceof FileSystemException failed && failed.getReason() != null
                ? failed.getReason()
                : String.valueOf(failure.getMessage());
    }
}
