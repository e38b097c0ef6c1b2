package io.flaredb.client.backup;

import io.flaredb.client.InvalidRequestException;
import io.flaredb.proto.limit.ClusterLimits;
import java.util.Objects;

/** The settings of a restore. Immutable. Start from {@link #DEFAULT}. */
public final class RestoreOptions {
    /** Derives the new versions and timestamps from the backup and the clock. */
    public static final RestoreOptions DEFAULT = new RestoreOptions(0, BackupProgress.NONE);

    private final long above;
    private final BackupProgress progress;

    private RestoreOptions(long above, BackupProgress progress) {
        this.above = above;
        this.progress = progress;
    }

    /**
     * Makes all later versions and timestamps exceed a number. This is needed only if they have
     * jumped after the backup was taken: in an unsafe recovery, in the restore of a later backup,
     * or with a wrong clock.
     *
     * @param above the highest version or timestamp that applications have seen
     * @throws InvalidRequestException unless the value is below 2<sup>62</sup>
     */
    public RestoreOptions withAbove(long above) {
        if (above < 0 || above >= ClusterLimits.RESTORED_VERSION_LIMIT) {
            throw new InvalidRequestException(
                    "above is %s; it must be below %d"
                            .formatted(
                                    Long.toUnsignedString(above),
                                    ClusterLimits.RESTORED_VERSION_LIMIT));
        }
        return new RestoreOptions(above, progress);
    }

    /** Sets the progress listener. */
    public RestoreOptions withProgress(BackupProgress progress) {
        return new RestoreOptions(above, Objects.requireNonNull(progress, "progress"));
    }

    /** Returns the setting of {@link #withAbove}, or 0. */
    public long above() {
        return above;
    }

    /** Returns the setting of {@link #withProgress}. */
    public BackupProgress progress() {
        return progress;
    }
}
