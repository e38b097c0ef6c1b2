package io.flaredb.it.fault;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * A small tmpfs that a test can fill to simulate a full disk. It is unmounted when it is closed or
 * when this JVM exits.
 */
public final class SmallDisk implements AutoCloseable {
    private static final Set<Path> MOUNTED = ConcurrentHashMap.newKeySet();

    static {
        Runtime.getRuntime().addShutdownHook(new Thread(() -> MOUNTED.forEach(SmallDisk::unmount)));
    }

    private static final int BLOCK_BYTES = 4_096;

    private final Path directory;

    private SmallDisk(Path directory) {
        this.directory = directory;
    }

    /** Describes the missing prerequisite, or returns empty if this process can mount a tmpfs. */
    public static Optional<String> missingPrerequisite() {
        // Probe in a temporary mount namespace, so that the mount disappears afterwards.
        // Through env, a missing program is an exit code.
        ProcessResult probe =
                run("env", "unshare", "--mount", "--", "mount", "-t", "tmpfs", "tmpfs", "/mnt");
        return probe.exitCode() == 0
                ? Optional.empty()
                : Optional.of("permission to mount a tmpfs: " + probe.stderr());
    }

    /**
     * Creates the directory and mounts a tmpfs on it. Skips the test if mounting is not permitted.
     */
    public static SmallDisk mount(Path directory, int mebibytes) throws IOException {
        missingPrerequisite().ifPresent(Prerequisites::skipOrFail);
        Files.createDirectories(directory);
        ProcessResult mount =
                run(
                        "mount",
                        "-t",
                        "tmpfs",
                        "-o",
                        "size=" + mebibytes + "m",
                        "tmpfs",
                        directory.toString());
        assertThat(mount.exitCode()).as(mount.stderr()).isZero();
        MOUNTED.add(directory);
        return new SmallDisk(directory);
    }

    public Path mountPoint() {
        return directory;
    }

    /**
     * Grows a ballast file until only {@code bytesLeft} bytes are free. Other processes may write
     * to the disk concurrently.
     */
    public void fill(long bytesLeft) throws IOException {
        fill(bytesLeft, Long.MAX_VALUE);
    }

    private void fill(long bytesLeft, long maxBytes) throws IOException {
        long written = 0;
        FileStore disk = Files.getFileStore(directory); // slow, so look it up only once
        try (var ballast =
                Files.newOutputStream(
                        ballast(), StandardOpenOption.CREATE, StandardOpenOption.APPEND)) {
            for (byte[] chunk : List.of(new byte[1 << 20], new byte[BLOCK_BYTES])) {
                while (disk.getUsableSpace() - bytesLeft >= chunk.length && written < maxBytes) {
                    ballast.write(chunk);
                    written += chunk.length;
                }
            }
        } catch (IOException e) {
            if (disk.getUsableSpace() >= BLOCK_BYTES) {
                throw e; // the disk still has space, so this is a real error
            }
        }
    }

    /**
     * Consumes the space that is free now. Unlike {@link #fill}, it leaves the space that a store
     * releases from its reserve file in the meantime.
     */
    public void takeFreeSpace() throws IOException {
        fill(0, directory.toFile().getUsableSpace());
    }

    /** Frees the space that {@link #fill} consumed. */
    public void free() throws IOException {
        Files.deleteIfExists(ballast());
    }

    private Path ballast() {
        return directory.resolve("ballast");
    }

    /**
     * Deletes the ballast and copies the remaining files to the sibling directory {@code
     * NAME.kept}.
     */
    public void preserveFiles() {
        try {
            free();
            Path kept = directory.resolveSibling(directory.getFileName() + ".kept");
            ProcessResult copy =
                    run(
                            "cp",
                            "--archive",
                            "--no-target-directory",
                            directory.toString(),
                            kept.toString());
            assertThat(copy.exitCode()).as(copy.stderr()).isZero();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void close() {
        unmount(directory);
        MOUNTED.remove(directory);
    }

    /**
     * Does not use {@link FlareProcess}, whose shutdown hook would kill the command at JVM exit.
     */
    private static void unmount(Path directory) {
        try {
            // Unmount lazily, because a process that was just killed may still have files open.
            new ProcessBuilder("umount", "--lazy", directory.toString())
                    .redirectErrorStream(true)
                    .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                    .start()
                    .waitFor();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static ProcessResult run(String... command) {
        return FlareProcess.start(List.of(command), Map.of()).awaitExit();
    }
}
