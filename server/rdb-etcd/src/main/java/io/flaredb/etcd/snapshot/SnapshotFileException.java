package io.flaredb.etcd.snapshot;

import com.google.errorprone.annotations.FormatMethod;
import java.io.IOException;

/** A snapshot file is damaged or cannot be read. The message does not name the file. */
public final class SnapshotFileException extends RuntimeException {
    private static final long serialVersionUID = 1;

    SnapshotFileException(String message) {
        super(message);
    }

    SnapshotFileException(String message, IOException cause) {
        super(message + ": " + cause, cause);
    }

    @FormatMethod
    static void require(boolean condition, String format, Object... arguments) {
        if (!condition) {
            throw new SnapshotFileException(String.format(format, arguments));
        }
    }
}
