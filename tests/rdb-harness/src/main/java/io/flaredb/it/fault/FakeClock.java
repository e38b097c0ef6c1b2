package io.flaredb.it.fault;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;

/**
 * Shifts the wall clock of a running process through the {@code LD_PRELOAD} library {@code
 * fakeclock.c}. The monotonic clock ({@code System.nanoTime}, timeouts) is not affected, just as
 * when an operator sets the system time.
 *
 * <p>libfaketime is unsuitable because it makes a JVM ten times slower.
 *
 * <p>This class is thread-safe.
 */
public final class FakeClock {
    private final Path preload;
    private final Path control;

    private FakeClock(Path preload, Path control) {
        this.preload = preload;
        this.control = control;
    }

    /** Describes the missing prerequisite, or returns empty if this machine can shift clocks. */
    public static Optional<String> missingPrerequisite() {
        return PreloadLibrary.missingPrerequisite();
    }

    /**
     * Creates a clock with an offset of zero.
     *
     * @param directory where the preload library and its control file are created; must be unique
     *     per clock
     */
    public static FakeClock create(Path directory) {
        FakeClock clock =
                new FakeClock(
                        PreloadLibrary.compile("fakeclock", directory),
                        directory.resolve("fakeclock"));
        clock.set(Duration.ZERO);
        return clock;
    }

    /** Returns the environment variables with which the target process must be started. */
    public Map<String, String> environment() {
        return Map.of(
                "LD_PRELOAD", preload.toString(), "FLAREDB_FAKECLOCK_CONTROL", control.toString());
    }

    /**
     * Sets the offset from the real clock. A negative offset sets the clock back, by at most a few
     * years. The offset also applies after the process restarts.
     */
    public void set(Duration offset) {
        ByteBuffer bytes = ByteBuffer.allocate(Long.BYTES).order(ByteOrder.nativeOrder());
        bytes.putLong(0, offset.toNanos());
        try (FileChannel channel =
                FileChannel.open(control, StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
            channel.write(bytes, 0);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
