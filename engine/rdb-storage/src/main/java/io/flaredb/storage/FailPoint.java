package io.flaredb.storage;

import java.util.Arrays;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The points at which a test can halt the process to simulate a crash between two steps. Fail
 * points are disabled unless the system property {@value #PROPERTY} is set. For example, {@code
 * -Dflaredb.crash=LOG_APPENDED:3} halts the JVM the third time it reaches that point.
 */
public enum FailPoint {
    /** Before entries are appended to a region's Raft log. */
    LOG_APPENDING,
    /** After the entries are durable, before they are acknowledged. */
    LOG_APPENDED,
    /** Before the effects of applied entries are committed to storage. */
    APPLYING,
    /** After the effects are committed in memory. */
    APPLIED,
    /** After a batch of entries is applied, before the responses are sent. */
    RESPONDING,
    /** After the coordinator of a transaction has received the vote of one region. */
    TRANSACTION_PREPARED,
    /** After a transaction has its timestamp, before its decision is proposed. */
    TRANSACTION_DECIDING,
    /** After the decision is applied, before the client or a participant learns it. */
    TRANSACTION_DECIDED,
    /** After all participants have applied a commit, before its record is deleted. */
    TRANSACTION_FINISHED,
    /** Before the memtables are flushed. */
    FLUSHING,
    /** After the memtables are flushed. */
    FLUSHED,
    /** After a region's snapshot metadata is saved, before its log is compacted. */
    SNAPSHOT_SAVED,
    /** Before a log prefix is truncated. */
    LOG_COMPACTING,
    /** After a log prefix is truncated. */
    LOG_COMPACTED,

    /** Before a region's data is exported for a snapshot. */
    EXPORTING,
    /** After the SST files of the raw column family are sent, before the others. */
    HALF_SENT,
    /** After the first chunk of a snapshot is received. */
    RECEIVING,

    /** After the whole snapshot is received, before the replica is modified. */
    INSTALL_FETCHED,
    /** After the install state is persisted. */
    INSTALL_MARKED,
    /** After the replica's old data is deleted. */
    INSTALL_CLEARED,
    /** After only the raw column family is ingested. */
    INSTALL_HALF_INGESTED,
    /** After all SST files are ingested, before the applied index is written. */
    INSTALL_INGESTED,
    /** After the applied index is written in memory. */
    INSTALL_COMMITTED,
    /** After the flush, before the install state is cleared. */
    INSTALL_FLUSHED,
    /** After the install state is cleared. */
    INSTALLED,

    /** Before a replica is created. */
    CREATING,
    /** After the new replica's descriptor is durable, before the replica starts. */
    CREATED,
    /** The child of a split has a log and a descriptor, but no data. */
    SPLIT_SEEDED,
    /** A split is applied, but not flushed. */
    SPLIT_APPLIED,
    /** A split is flushed, but the child has not started. */
    SPLIT_FLUSHED,
    /** The leader of a merge's target has logged the first step. */
    MERGE_PREPARED,
    /** All replicas of a merge's source are frozen, but nothing is decided. */
    MERGE_FROZEN,
    /** A merge is applied, but not flushed, and the source's replica still exists. */
    MERGE_APPLIED,

    /** After an unsafe recovery has extended a replica's log, before it stores the descriptor. */
    RECOVERY_LOGGED,
    /** After the recovered replica's descriptor is durable, before the replica starts. */
    RECOVERY_STORED,
    /** After a removed replica has stopped and its tombstone state is persisted. */
    DESTROY_MARKED,
    /** After the replica's data is deleted in memory. */
    DESTROY_CLEARED,
    /** After the deletion is flushed. */
    DESTROY_FLUSHED,
    /** After the replica's Raft log is deleted. */
    DESTROY_LOG_RESET,
    /** After the replica is completely destroyed. */
    DESTROYED;

    /** The system property that selects a fail point: {@code NAME}, or {@code NAME:N} for hit N. */
    public static final String PROPERTY = "flaredb.crash";

    /** The exit code of a process halted by a fail point. No other failure uses it. */
    public static final int EXIT_CODE = 99;

    private static final @Nullable Armed ARMED = Armed.parse(System.getProperty(PROPERTY));

    /** Lets the simulation crash a store at a fail point that its thread reaches. */
    public static final ThreadLocal<@Nullable Consumer<FailPoint>> OBSERVER = new ThreadLocal<>();

    private record Armed(FailPoint point, AtomicLong remainingHits) {
        static @Nullable Armed parse(@Nullable String text) {
            if (text == null) {
                return null;
            }
            int colon = text.indexOf(':');
            String name = colon < 0 ? text : text.substring(0, colon);
            try {
                return new Armed(
                        valueOf(name),
                        new AtomicLong(colon < 0 ? 1 : Long.parseLong(text.substring(colon + 1))));
            } catch (IllegalArgumentException e) {
                throw new IllegalArgumentException(
                        "%s is %s; it must be NAME or NAME:N, where N is at least 1 and NAME is one of %s"
                                .formatted(PROPERTY, text, Arrays.toString(values())),
                        e);
            }
        }
    }

    /**
     * Halts the JVM if this fail point is triggered. No shutdown hook runs and nothing is flushed.
     */
    public void reached() {
        Consumer<FailPoint> observer = OBSERVER.get();
        if (observer != null) {
            observer.accept(this);
        }
        if (ARMED != null && ARMED.point == this && ARMED.remainingHits.decrementAndGet() == 0) {
            Runtime.getRuntime().halt(EXIT_CODE);
        }
    }

    /** Returns the property value that halts a process at the given hit of this fail point. */
    public String at(int occurrence) {
        return name() + ":" + occurrence;
    }
}
