package io.flaredb.storage;

import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.fail;
import static org.junit.jupiter.api.Assumptions.abort;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.concurrent.TimeUnit;

/**
 * A small tmpfs that a test can fill. If mounting is not permitted, the test is skipped, or fails
 * when {@code flaredb.it.strict} is set.
 */
public final class SmallDisk implements AutoCloseable {
    private final Path mountPoint;

    private SmallDisk(Path mountPoint) {
        this.mountPoint = mountPoint;
    }

    public static SmallDisk mount(Path mountPoint, int mebibytes) throws Exception {
        Files.createDirectories(mountPoint);
        // Through env, a missing program is an exit code.
        if (run("env", "mount", "-t", "tmpfs", "-o", "size=" + mebibytes + "m", "tmpfs", mountPoint)
                != 0) {
            String missing = "requires the mount command and permission to mount a tmpfs";
            if (Boolean.getBoolean("flaredb.it.strict")) {
                fail(missing);
            }
            abort(missing);
        }
        return new SmallDisk(mountPoint);
    }

    public Path path() {
        return mountPoint;
    }

    /**
     * Fills the disk until about {@code freeBytes} remain. Concurrent writers make this inexact.
     */
    public void fillUpTo(long freeBytes) throws IOException {
        byte[] chunk = new byte[16 * 1024];
        try (OutputStream ballast =
                Files.newOutputStream(Files.createTempFile(mountPoint, "ballast", ""))) {
            while (mountPoint.toFile().getUsableSpace() > freeBytes) {
                ballast.write(chunk);
            }
        } catch (IOException full) {
            if (mountPoint.toFile().getUsableSpace() > chunk.length) {
                throw full;
            }
        }
    }

    /** Deletes the files that {@link #fillUpTo} wrote. */
    public void freeSpace() throws IOException {
        try (var ballast = Files.newDirectoryStream(mountPoint, "ballast*")) {
            for (Path file : ballast) {
                Files.delete(file);
            }
        }
    }

    /** Unmounts the disk, retrying while it is busy. Fails if a file on it remains open. */
    @Override
    public void close() {
        await("unmounting " + mountPoint)
                .pollInSameThread()
                .atMost(30, TimeUnit.SECONDS)
                .until(() -> run("umount", mountPoint) == 0);
    }

    private static int run(Object... command) throws Exception {
        Process process =
                new ProcessBuilder(Arrays.stream(command).map(Object::toString).toList())
                        .redirectErrorStream(true)
                        .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                        .start();
        if (!process.waitFor(30, TimeUnit.SECONDS)) {
            process.destroyForcibly();
            throw new IOException(command[0] + " timed out");
        }
        return process.exitValue();
    }
}
