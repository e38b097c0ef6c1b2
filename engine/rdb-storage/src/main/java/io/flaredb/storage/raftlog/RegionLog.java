package io.flaredb.storage.raftlog;

import io.flaredb.storage.DiskWriteException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One region's log entries and hard state in a {@link RaftLogStore}. {@link RaftLog} validates all
 * arguments before it calls this interface.
 *
 * <p>Every write is durable when its method returns, but the getters may reflect it earlier. One
 * thread at a time modifies the entries, and another thread may save the hard state concurrently.
 * Any thread may read. Reads and writes throw {@link IllegalStateException} once the store is
 * closed.
 */
public interface RegionLog {
    /** Returns the index of the first entry, or of the next entry if the log is empty. */
    long firstIndex();

    /** Returns the index of the last entry, or {@code firstIndex() - 1} if the log is empty. */
    long lastIndex();

    /** Returns the indexes of the configuration entries in ascending order. */
    List<Long> configurations();

    /** Returns the last saved hard state, or {@link HardState#NONE}. Does not read the disk. */
    HardState hardState();

    /** Returns whether entries dropped by the last {@link #truncatePrefix} are still readable. */
    boolean hasRetainedEntries();

    /** Returns the payload of a current or retained entry, or null if there is no such entry. */
    byte @Nullable [] read(long index);

    /**
     * Appends entries after the last one.
     *
     * @param beforeSync runs after the write and before the fsync, while no lock is held
     */
    void append(List<RaftLog.Entry> entries, Runnable beforeSync) throws DiskWriteException;

    /**
     * Drops the entries below {@code firstKept} but retains them for reading. Deletes the entries
     * that the previous call retained.
     *
     * @param firstKept at least {@link #firstIndex()}; may be greater than {@link #lastIndex()}
     */
    void truncatePrefix(long firstKept) throws DiskWriteException;

    /**
     * Deletes the entries above {@code lastKept}.
     *
     * @param lastKept between {@code firstIndex() - 1} and {@link #lastIndex()}
     */
    void truncateSuffix(long lastKept) throws DiskWriteException;

    /** Deletes all entries, including retained ones. The next entry has index {@code next}. */
    void reset(long next) throws DiskWriteException;

    /** Saves the term and the vote atomically. */
    void save(HardState state) throws DiskWriteException;
}
