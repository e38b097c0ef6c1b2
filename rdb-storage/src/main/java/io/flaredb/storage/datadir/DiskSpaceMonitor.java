package io.flaredb.storage.datadir;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.StorageOptions;
import java.nio.file.Files;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** Whether a data folder's disk has space for more. Looks at most so often. Thread-safe. */
public final class DiskSpaceMonitor {
    private static final long LOOK_AGAIN_NANOS = TimeUnit.MILLISECONDS.toNanos(20);

    /** Of a small disk, no more than this fraction is set aside. */
    private static final int SPARE_FRACTION = 4;

    /** What regions write, all together, until logs that have grown too long are cut. */
    private static final long UNTIL_CUT_BYTES = 1L << 30;

    private static final int UNTIL_CUT_FRACTION = 8; // of a small disk

    private final DataDirectory folder;
    private final long neededBytes;
    private volatile Look last;

    private record Look(long atNanos, long freeBytes) {}

    public DiskSpaceMonitor(DataDirectory folder, StorageOptions options) {
        this.folder = folder;
        // Every column family may have a full write buffer to flush, and a log as long beside it;
        // so may the regions' logs, which are cut only below what is flushed.
        long forBuffers = 2L * (ColumnFamily.values().length + 1) * options.writeBufferBytes();
        this.neededBytes = Math.min(forBuffers, folder.diskBytes() / SPARE_FRACTION);
        this.last = new Look(System.nanoTime(), folder.freeBytes());
    }

    /**
     * @throws NotWritableException if there is too little
     */
    public void check() {
        String problem = problem();
        if (problem != null) {
            throw new NotWritableException(
                    "data folder " + folder.path() + " is not writable: " + problem, null);
        }
    }

    /**
     * @throws NotWritableException if there would be too little after so many bytes more
     */
    public void checkRoomFor(long bytes) {
        check();
        if (!isEnoughWith(bytes)) {
            throw new NotWritableException(
                    "data folder %s has no room for %d KiB more (%d KiB free, %d KiB needed to go on)"
                            .formatted(
                                    folder.path(),
                                    bytes / 1024,
                                    last.freeBytes() / 1024,
                                    neededBytes / 1024),
                    null);
        }
    }

    /** Whether logs may be let grow: there will be enough when they are cut. */
    public boolean isAmple() {
        return problem() == null
                && isEnoughWith(Math.min(UNTIL_CUT_BYTES, folder.diskBytes() / UNTIL_CUT_FRACTION));
    }

    private boolean isEnoughWith(long moreBytes) {
        return last.freeBytes() - moreBytes >= neededBytes;
    }

    /** Whether there is too little, but enough for what is in memory to be flushed. */
    public boolean isOnReserve() {
        return problem() != null && last.freeBytes() >= neededBytes / 2;
    }

    /** Why writes are refused; null: they are not. */
    public @Nullable String problem() {
        Look look = last;
        long now = System.nanoTime();
        if (now - look.atNanos() >= LOOK_AGAIN_NANOS) {
            look = new Look(now, folder.freeBytes());
            last = look;
        }
        if (look.freeBytes() >= neededBytes) {
            return null;
        }
        return Files.isDirectory(folder.path())
                ? "disk full (%d KiB free, %d KiB needed to go on)"
                        .formatted(look.freeBytes() / 1024, neededBytes / 1024)
                : "it has been deleted"; // which leaves no free bytes either
    }
}
