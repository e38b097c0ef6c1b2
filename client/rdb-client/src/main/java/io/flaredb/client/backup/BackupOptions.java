package io.flaredb.client.backup;

import io.flaredb.client.InvalidRequestException;
import java.nio.file.Path;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** The settings of a backup. Immutable. Start from {@link #DEFAULT}. */
public final class BackupOptions {
    /** A full backup at up to 128 MiB/s. */
    public static final BackupOptions DEFAULT =
            new BackupOptions(null, 128L << 20, BackupProgress.NONE);

    private final @Nullable BackupStorage base;
    private final long rateLimit;
    private final BackupProgress progress;

    private BackupOptions(@Nullable BackupStorage base, long rateLimit, BackupProgress progress) {
        this.base = base;
        this.rateLimit = rateLimit;
        this.progress = progress;
    }

    /**
     * Stores only the differences from an older backup of the same cluster, which may be
     * incremental too. A restore needs both, in the same relative positions, so both must be
     * directories, or be in the same bucket. Both or neither must be encrypted.
     */
    public BackupOptions withBase(BackupStorage base) {
        return new BackupOptions(Objects.requireNonNull(base, "base"), rateLimit, progress);
    }

    /** Like {@link #withBase(BackupStorage)}, for a directory. */
    public BackupOptions withBase(Path base) {
        return withBase(BackupStorage.directory(Objects.requireNonNull(base, "base")));
    }

    /**
     * Limits the rate at which keys and values are read from the cluster.
     *
     * @throws InvalidRequestException if the value is below 1
     */
    public BackupOptions withRateLimit(long bytesPerSecond) {
        if (bytesPerSecond < 1) {
            throw new InvalidRequestException(
                    "rate limit is " + bytesPerSecond + " bytes per second; it must be at least 1");
        }
        return new BackupOptions(base, bytesPerSecond, progress);
    }

    /** Sets the progress listener. The backup then counts the keys before it copies them. */
    public BackupOptions withProgress(BackupProgress progress) {
        return new BackupOptions(base, rateLimit, Objects.requireNonNull(progress, "progress"));
    }

    /** Returns the setting of {@link #withBase}. */
    public Optional<BackupStorage> base() {
        return Optional.ofNullable(base);
    }

    /** Returns the setting of {@link #withRateLimit}. */
    public long rateLimit() {
        return rateLimit;
    }

    /** Returns the setting of {@link #withProgress}. */
    public BackupProgress progress() {
        return progress;
    }
}
