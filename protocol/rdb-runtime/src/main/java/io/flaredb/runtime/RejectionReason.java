package io.flaredb.runtime;

import java.util.Locale;
import org.jspecify.annotations.Nullable;

/**
 * The reasons for which a store rejects a valid request without effect. A reason determines the
 * client's backoff, appears in the error, and labels {@code flaredb_rejections_total}. Each has a
 * row in {@code docs/reference/errors.md}.
 */
public enum RejectionReason {
    ADMISSION_QUEUE(100, "the store is overloaded, and could not start the request in time"),
    CALL_MEMORY(20, "the store has too many open calls"),
    MESSAGE_MEMORY(20, "the store is receiving too many requests"),
    FORWARDING_MEMORY(20, "the store is forwarding too many requests"),
    WRITE_MEMORY(20, "too many writes are waiting for the Raft log"),
    WRITE_THROTTLE(20, "writes arrive faster than the region can commit them"),
    RAFT_QUEUE(20, "the queue of the region's Raft group is full"),
    READ_MEMORY(20, "too many reads are waiting"),
    RESPONSE_MEMORY(20, "the store has too many unsent responses"),
    TRANSACTION_MEMORY(20, "the store is committing too many transactions"),
    WAIT_MEMORY(20, "too many requests are waiting for locks, leases or a large write"),
    LOGIN_QUEUE(20, "too many requests are waiting for a password check or an access policy"),
    LIMIT_EXCEEDED(20, "the request exceeds a limit or a quota"),

    KEY_LOCKED(0, "a transaction has locked the key"),
    KEY_RESERVED(0, "an older transaction, update or waiting request has reserved the key"),
    LOG_ENTRY_FULL(0, "other large requests have filled the log entry"),
    LARGE_WRITE(20, "a large write is in progress"),
    COMMIT_INTERRUPTED(0, "the transaction could not prepare all its regions"),
    LEASE_UNAVAILABLE(50, "the region of the lease is unavailable"),

    READ_SNAPSHOT(0, "a snapshot is being opened"),
    LEADER_TRANSFER(20, "the region's leadership is moving to another store"),
    NO_QUORUM(20, "no majority of the region's replicas has confirmed the read in time"),
    RANGE_CHANGE(20, "the region is being split or merged"),
    CONFLICTING_CHANGE(200, "another change of the region is in progress"),
    CHANGE_NOT_READY(200, "the region is not ready for the change"),
    REPLICA_INSTALL(500, "the replica is installing a snapshot of the region"),
    REPLICAS_DIFFER(200, "the region's replicas differ"),
    RESTORE(100, "a backup is being restored"),
    EXPIRY_BACKLOG(20, "the region is deleting the keys that expired while it was down"),
    NOT_WRITABLE(200, "the store cannot write to its disk"),
    SHUTTING_DOWN(20, "the store is shutting down");

    /** Starts the description of a gRPC status after which a write may be sent again. */
    public static final String NO_EFFECT = "the request had no effect: ";

    private static final int DEFAULT_BACKOFF_MILLIS = 20;

    private final String label = name().toLowerCase(Locale.ROOT);
    private final int backoffMillis;
    private final String description;

    RejectionReason(int backoffMillis, String description) {
        this.backoffMillis = backoffMillis;
        this.description = description;
    }

    /** Returns the reason that has a {@link #label}. */
    public static RejectionReason ofLabel(String label) {
        return valueOf(label.toUpperCase(Locale.ROOT));
    }

    /** Returns the backoff for the text of an error, which ends with its reason if it has one. */
    public static int backoffMillisOf(@Nullable String message) {
        for (RejectionReason reason : values()) {
            if (message != null && message.endsWith(reason.message(""))) {
                return reason.backoffMillis;
            }
        }
        return DEFAULT_BACKOFF_MILLIS;
    }

    /** Returns the name in errors and metrics, such as {@code key_locked}. */
    public String label() {
        return label;
    }

    /** Returns the minimum delay before a retry. It is 0 if the request has already waited. */
    public int backoffMillis() {
        return backoffMillis;
    }

    /** Returns the text of the error. */
    public String message() {
        return message(description);
    }

    /** Returns the text of an error that has a more specific description. */
    public String message(String detail) {
        return detail + " [" + label + "]";
    }
}
