package io.flaredb.cli.logging;

import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.storage.datadir.PrivateFiles;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.Objects;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Appends entries to the audit log's file, which only its owner can read. A full file is renamed to
 * NAME.1, and older files move up to NAME.4.
 *
 * <p>The file is opened for each entry, so another program may move or delete it. A server that
 * fails to start creates nothing. Not thread-safe.
 */
final class AuditFile {
    static final long MAX_BYTES = 16L << 20;
    static final int ROTATED_FILES = 4;

    private static final Logger LOG = LoggerFactory.getLogger(AuditFile.class);

    private final Path path;
    private final long maxBytes;
    private long lostEntries; // since the last successful write

    AuditFile(Path path, long maxBytes) {
        this.path = path.toAbsolutePath();
        this.maxBytes = maxBytes;
    }

    /**
     * Checks, without creating anything, that the file can be written and rotated.
     *
     * @throws CommandException if it cannot
     */
    static void checkWritable(Path file) {
        if (Files.exists(file) && !(Files.isRegularFile(file) && Files.isWritable(file))) {
            throw unusable(file, "it is not a writable regular file");
        }
        if (Files.isSymbolicLink(file)) { // such as /dev/stderr
            throw unusable(file, "it is a symbolic link, which rotation would rename");
        }
        Path directory = file.toAbsolutePath().getParent();
        while (directory != null && !Files.exists(directory)) {
            directory = directory.getParent();
        }
        if (directory == null || !Files.isDirectory(directory) || !Files.isWritable(directory)) {
            throw unusable(file, directory + " is not a writable directory");
        }
    }

    private static CommandException unusable(Path file, String reason) {
        return new CommandException(
                ExitCode.FAILED,
                "cannot use --audit-log " + file + ": " + reason + "; choose another file");
    }

    /** Appends a line. Reports in the server's log when writing starts to fail and recovers. */
    void append(String line) {
        try {
            write(line.getBytes(StandardCharsets.UTF_8));
            if (lostEntries > 0) {
                LOG.warn(
                        "the audit log {} is writable again; {} entries were lost",
                        path,
                        lostEntries);
                lostEntries = 0;
            }
        } catch (IOException e) {
            if (lostEntries++ == 0) {
                LOG.error(
                        "cannot write the audit log {}; entries are being lost: {}",
                        path,
                        e.toString());
            }
        }
    }

    private void write(byte[] entry) throws IOException {
        if (!Files.exists(path)) {
            PrivateFiles.createDirectories(Objects.requireNonNull(path.getParent()));
        } else if (Files.size(path) + entry.length > maxBytes) {
            rotate();
        }
        try (OutputStream out =
                Channels.newOutputStream(
                        Files.newByteChannel(
                                path,
                                Set.of(StandardOpenOption.CREATE, StandardOpenOption.APPEND),
                                PrivateFiles.attributesOf(path)))) {
            out.write(entry);
        }
    }

    private void rotate() throws IOException {
        for (int i = ROTATED_FILES; i > 0; i--) {
            Path newer = i == 1 ? path : Path.of(path + "." + (i - 1));
            if (Files.exists(newer)) {
                Files.move(newer, Path.of(path + "." + i), StandardCopyOption.ATOMIC_MOVE);
            }
        }
    }
}
