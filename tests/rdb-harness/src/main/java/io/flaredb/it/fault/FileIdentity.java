package io.flaredb.it.fault;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Instant;

/**
 * Identifies a file across renames. It includes the birth time because file systems reuse the inode
 * of a deleted file.
 */
public record FileIdentity(long inode, long birthSeconds, int birthNanos) {
    public static FileIdentity of(Path file) throws IOException {
        long inode = (Long) Files.getAttribute(file, "unix:ino");
        Instant birth =
                Files.readAttributes(file, BasicFileAttributes.class).creationTime().toInstant();
        return new FileIdentity(inode, birth.getEpochSecond(), birth.getNano());
    }

    /** Parses the first three fields of a record written by {@code syncwatch.c}. */
    static FileIdentity parse(String[] fields) {
        return new FileIdentity(
                Long.parseLong(fields[0]), Long.parseLong(fields[1]), Integer.parseInt(fields[2]));
    }
}
