package io.flaredb.it.fault;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Map;
import java.util.Optional;

/**
 * Injects write and sync errors into a running process through the {@code LD_PRELOAD} library
 * {@code diskerrors.c}. Reads are not affected.
 *
 * <p>libfiu is unsuitable because it also fails writes to sockets and stderr, so the process would
 * exit without an error message.
 *
 * <p>This class is thread-safe.
 */
public final class DiskErrors {
    /** The error that a failed call returns. */
    public enum ErrorCode {
        /** EIO: the device has failed. */
        IO_ERROR(5),
        /** ENOSPC: the file system is full. */
        NO_SPACE(28);

        private final int errno;

        ErrorCode(int errno) {
            this.errno = errno;
        }
    }

    private static final int WRITE_ERRNO_OFFSET = 0;
    private static final int SYNC_ERRNO_OFFSET = 4;
    private static final int FAILED_WRITES_OFFSET = 8;
    private static final int FAILED_SYNCS_OFFSET = 12;
    private static final int CONTROL_BYTES = 16;

    private final Path preload;
    private final Path control;
    private final Path dataDirectory;

    private DiskErrors(Path preload, Path control, Path dataDirectory) {
        this.preload = preload;
        this.control = control;
        this.dataDirectory = dataDirectory;
    }

    /** Describes the missing prerequisite, or returns empty if this machine can inject errors. */
    public static Optional<String> missingPrerequisite() {
        return PreloadLibrary.missingPrerequisite();
    }

    /**
     * Creates an error injector for one process. No errors are enabled initially.
     *
     * @param directory where the preload library and its control file are created
     * @param dataDirectory the directory whose files are affected; created if it does not exist
     */
    public static DiskErrors create(Path directory, Path dataDirectory) {
        try {
            Path control = Files.write(directory.resolve("diskerrors"), new byte[CONTROL_BYTES]);
            // The preload library compares canonical paths, as reported by the kernel.
            Path data = Files.createDirectories(dataDirectory).toRealPath();
            return new DiskErrors(PreloadLibrary.compile("diskerrors", directory), control, data);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns the environment variables with which the target process must be started. */
    public Map<String, String> environment() {
        return Map.of(
                "LD_PRELOAD",
                preload.toString(),
                "FLAREDB_DISKERRORS_DIR",
                dataDirectory.toString(),
                "FLAREDB_DISKERRORS_CONTROL",
                control.toString());
    }

    /** Makes all subsequent writes fail with EIO. */
    public void failWrites() {
        failWrites(ErrorCode.IO_ERROR);
    }

    /** Makes all subsequent writes fail with the given error. */
    public void failWrites(ErrorCode error) {
        set(WRITE_ERRNO_OFFSET, error.errno);
    }

    /** Makes all subsequent calls to fsync and fdatasync fail with EIO. */
    public void failSyncs() {
        set(SYNC_ERRNO_OFFSET, ErrorCode.IO_ERROR.errno);
    }

    /** Stops injecting errors. */
    public void heal() {
        set(WRITE_ERRNO_OFFSET, 0);
        set(SYNC_ERRNO_OFFSET, 0);
    }

    /** Returns the number of injected write errors. */
    public int failedWrites() {
        return get(FAILED_WRITES_OFFSET);
    }

    /** Returns the number of injected sync errors. */
    public int failedSyncs() {
        return get(FAILED_SYNCS_OFFSET);
    }

    private void set(int offset, int value) {
        ByteBuffer bytes = ByteBuffer.allocate(Integer.BYTES).order(ByteOrder.nativeOrder());
        bytes.putInt(0, value);
        try (FileChannel channel = FileChannel.open(control, StandardOpenOption.WRITE)) {
            channel.write(bytes, offset);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private int get(int offset) {
        try {
            return ByteBuffer.wrap(Files.readAllBytes(control))
                    .order(ByteOrder.nativeOrder())
                    .getInt(offset);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
