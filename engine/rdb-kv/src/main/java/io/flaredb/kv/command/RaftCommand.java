package io.flaredb.kv.command;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.meta.DeadlineOffsets;
import io.flaredb.storage.meta.RegionBounds;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The content of one entry in a region's Raft log. It is immutable, so the leader can apply the
 * object that it proposed without decoding it.
 */
public sealed interface RaftCommand {
    /**
     * Returns whether this command can increase the size of the data. Other commands may use the
     * reserved disk space.
     */
    default boolean addsData() {
        return switch (this) {
            case ClientWrite write -> write.command().addsData();
            case Wrapper wrapper -> wrapper.command().addsData();
            case Batch(var parts) -> parts.stream().anyMatch(RaftCommand::addsData);
            case Expire _ -> false;
            case ExpireAttached _ -> false;
            case RenewVersions _ -> false;
            case Tick() -> false;
            case RangeChange _ -> false;
            case PinCommand _ -> false;
            case Bookkeeping _ -> false;
        };
    }

    /**
     * Returns whether this command reads the region time. The leader then proposes it inside a
     * {@link Stamped} entry, so the command itself carries no time.
     */
    default boolean needsStamp() {
        return switch (this) {
            case ClientWrite write -> write.command().needsStamp();
            case InEpoch inEpoch -> inEpoch.command().needsStamp();
            case Batch(var parts) -> {
                for (ClientCommand part : parts) {
                    if (part.needsStamp()) {
                        yield true;
                    }
                }
                yield false;
            }
            case Expire _ -> true;
            case Tick() -> true;
            case RangeChange _ -> true;
            case PinCommand _ -> true;
            case Stamped _ -> false;
            case ExpireAttached _ -> false;
            case RenewVersions _ -> false;
            case Bookkeeping _ -> false;
        };
    }

    /** Returns whether this command can give the region a CAS key with a deadline. */
    default boolean setsTtl() {
        return switch (this) {
            case ClientWrite write ->
                    write.command().needsStamp()
                            && !(write.command() instanceof Command.LeaseCommand)
                            && !(write.command() instanceof Command.Extension);
            case Wrapper wrapper -> wrapper.command().setsTtl();
            case Batch(var parts) -> parts.stream().anyMatch(RaftCommand::setsTtl);
            case Merge merge -> merge.step().commits();
            default -> false;
        };
    }

    /**
     * Returns whether a region with these bounds may apply this command: it has the epoch version
     * that the proposer saw, and contains the command's keys.
     */
    default boolean isValidIn(RegionBounds bounds) {
        return switch (this) {
            case ClientWrite write -> write.command().isWithin(bounds.range());
            case InEpoch(long version, RaftCommand command) ->
                    version == bounds.version() && command.isValidIn(bounds);
            case Stamped stamped -> stamped.command().isValidIn(bounds);
            case Batch(var parts) -> {
                for (ClientCommand part : parts) {
                    if (!part.isValidIn(bounds)) {
                        yield false;
                    }
                }
                yield true;
            }
            case Expire(var keys) -> keys.stream().allMatch(bounds.range()::contains);
            case ExpireAttached(var attachments) ->
                    attachments.stream().allMatch(each -> bounds.range().contains(each.key()));
            case RenewVersions _ -> true;
            case Tick() -> true;
            case RangeChange _ -> true;
            case PinCommand _ -> true;
            case Bookkeeping _ -> true;
        };
    }

    /** Adds a condition or a time to another command. */
    sealed interface Wrapper extends RaftCommand {
        RaftCommand command();
    }

    /** A command that accesses no key and does not read the region time. */
    sealed interface Bookkeeping extends RaftCommand {}

    /** A command without a result that changes only the state of the batch that applies it. */
    sealed interface Maintenance extends RaftCommand {}

    /**
     * Applies a command only if the region still has an epoch version. Checking keys is not enough:
     * the proposer also used the range to route a resolution, and to decide which leases the state
     * machine can check.
     *
     * @param command neither {@link Stamped} nor another {@code InEpoch}
     */
    record InEpoch(long version, RaftCommand command) implements Wrapper {}

    /**
     * Sets the region's range, unless it already has this epoch version or a later one. Keys that
     * leave the range stay in storage for their next owner.
     */
    record ChangeRange(RegionBounds bounds) implements Bookkeeping {}

    /** Gives a region the offsets of the parent whose keys it takes over in an unsafe recovery. */
    record InheritDeadlineOffsets(DeadlineOffsets offsets) implements Bookkeeping {}

    /** A split, or a step of a merge. It has no effect unless the region's state allows it. */
    sealed interface RangeChange extends RaftCommand {}

    /**
     * Gives the keys from {@code key} on to a new region.
     *
     * @param descriptor that of the child; opaque to the state machine
     */
    record Split(RegionId child, Bytes key, Bytes descriptor) implements RangeChange {}

    /** A step of the two-phase commit in which a target absorbs its right neighbor, the source. */
    record Merge(Step step, MergeSource source) implements RangeChange {
        /** The ordinals are logged, so the order must not change. */
        public enum Step {
            /** The target stops changing its range and its peers. */
            PREPARE,
            /** The source stops serving. */
            FREEZE,
            /** The target takes over. Every replica must have flushed both earlier steps. */
            COMMIT,
            /** The target decides not to commit. */
            ABORT,
            /** The source serves under a new epoch version, which fences a late freeze. */
            RELEASE,
            /** The target deletes its record of the abort. */
            FINISH,
            /**
             * An unsafe recovery repeats a commit that the surviving log lacks, regardless of
             * locks.
             */
            FORCE_COMMIT;

            public boolean commits() {
                return this == COMMIT || this == FORCE_COMMIT;
            }
        }
    }

    /**
     * Advances the region time to {@code timeMillis}, unless it is already later, and then applies
     * a command. The result is that of the command. The leader appends the entry only in the term
     * in which it read its clock.
     *
     * @param timeMillis between 1 and {@link #MAX_TIME_MILLIS}
     * @param wallTime shortens the TTLs of keys by a downtime since the last stamp. With null, that
     *     downtime never counts
     * @param command any command except another stamped one
     */
    record Stamped(long timeMillis, @Nullable WallTime wallTime, RaftCommand command)
            implements Wrapper {
        /** About 139 years, which leaves a margin for conversions to nanoseconds. */
        public static final long MAX_TIME_MILLIS = 1L << 42;

        public Stamped {
            if (timeMillis < 1 || timeMillis > MAX_TIME_MILLIS) {
                throw new IllegalArgumentException(
                        "region time is %d ms; it must be between 1 and %d"
                                .formatted(timeMillis, MAX_TIME_MILLIS));
            }
        }

        /** Creates an entry without a wall-clock time. */
        public Stamped(long timeMillis, RaftCommand command) {
            this(timeMillis, null, command);
        }
    }

    /** A command that results from one client request. Only these may share a log entry. */
    sealed interface ClientCommand extends RaftCommand {
        /** Returns whether this command renews leases. A leader prioritizes such commands. */
        default boolean isRenewal() {
            return this instanceof Write(Command command)
                    && (command instanceof Command.RenewLeases
                            || (command instanceof Command.Extension extension
                                    && extension.kind() == Command.Extension.Kind.RENEWAL));
        }
    }

    /** A client's write, with or without a request ID. */
    sealed interface ClientWrite extends ClientCommand {
        Command command();
    }

    /** A write without a request ID. It is not deduplicated. */
    record Write(Command command) implements ClientWrite {}

    /**
     * A write that executes at most once, however often it is retried.
     *
     * @param nowMillis the proposing leader's wall-clock time
     */
    record IdempotentWrite(ClientRequestId id, long nowMillis, Command command)
            implements ClientWrite {}

    /**
     * Looks up the result of an idempotent write. If the write has not executed, fences it so that
     * it never will.
     *
     * @param nowMillis the proposing leader's wall-clock time
     */
    record ResolveWrite(ClientRequestId id, long nowMillis) implements ClientCommand, Bookkeeping {}

    /**
     * Independent client commands that share one log entry and are applied in order.
     *
     * @param parts between 1 and {@link #MAX_PARTS} commands
     */
    record Batch(List<ClientCommand> parts) implements RaftCommand {
        /** The maximum number of commands in one entry. Stored session positions depend on it. */
        public static final int MAX_PARTS = 1_024;

        public Batch {
            parts = List.copyOf(parts);
        }
    }

    /** Expires the sessions that were last active before {@code beforeMillis}. */
    record ExpireSessions(long beforeMillis) implements Maintenance, Bookkeeping {}

    /**
     * Commits the region's peers and {@code conf_version} after a configuration change.
     *
     * @param descriptor the serialized region, which is opaque to the state machine
     */
    record UpdateRegion(Bytes descriptor) implements Bookkeeping {}

    /** Makes every replica report the changes of all later entries, for watchers. Idempotent. */
    record MarkWatched() implements Bookkeeping {}

    /** Makes every replica compute a checksum of the region at this log index. */
    record ComputeHash(long checkId) implements Bookkeeping {}

    /**
     * Makes every later write assign a version above {@code base}, which is unsigned. Stored
     * entries keep their versions. The base never decreases.
     */
    record RaiseVersionBase(long base) implements Maintenance, Bookkeeping {}

    /**
     * Gives CAS keys their next versions without changing their values. Skips keys that are absent
     * or outside the region.
     *
     * @param keys at most {@link #MAX_KEYS} keys
     */
    record RenewVersions(List<Bytes> keys) implements RaftCommand {
        /** The maximum number of keys in one entry. Their values are held in memory together. */
        public static final int MAX_KEYS = 4;

        public RenewVersions {
            keys = List.copyOf(keys);
        }
    }

    /**
     * Expires every stored session, and every unknown session that started before {@code
     * nowMillis}. A retry of an earlier write is then rejected instead of being executed or
     * deduplicated.
     */
    record ExpireAllSessions(long nowMillis) implements Maintenance, Bookkeeping {}

    /** Changes the read snapshots that every replica pins in memory. */
    sealed interface PinCommand extends RaftCommand {
        /** Returns the timestamp of the snapshot. */
        long timestamp();
    }

    /** Pins the data of a range at this log index. The range may extend beyond the region. */
    record Cut(long timestamp, KeyRange range, List<SnapshotHandle> handles) implements PinCommand {
        public Cut {
            handles = List.copyOf(handles);
        }
    }

    /**
     * Restarts the lifetime of a handle, or releases it.
     *
     * @param handleId 0 for all handles of the snapshot
     */
    record UpdatePin(long timestamp, String owner, long handleId, boolean release)
            implements PinCommand {}

    /** Does nothing. Its {@linkplain Stamped stamp} advances the region time. */
    record Tick() implements Maintenance {}

    /**
     * Deletes each of the CAS keys whose deadline has passed in region time. A key that has since
     * been renewed, made permanent or attached to a lease remains.
     *
     * @param keys at most {@link #MAX_KEYS} keys
     */
    record Expire(List<Bytes> keys) implements Maintenance {
        /**
         * The maximum number of keys in one entry. The proposer must also limit their total size.
         */
        public static final int MAX_KEYS = 16_384;

        public Expire {
            checkKeyCount(keys.size());
            keys = List.copyOf(keys);
        }
    }

    /**
     * Deletes each of the CAS keys that is still attached to the given lease. The proposer must
     * have established that these leases have ended.
     *
     * @param attachments at most {@link Expire#MAX_KEYS}
     */
    record ExpireAttached(List<Attachment> attachments) implements Maintenance {
        /** A key and the lease that it was attached to. */
        public record Attachment(Bytes key, Bytes leaseId) {
            public Attachment {
                KeyExpiry.Attached.checkLeaseId(leaseId);
            }
        }

        public ExpireAttached {
            checkKeyCount(attachments.size());
            attachments = List.copyOf(attachments);
        }
    }

    private static void checkKeyCount(int count) {
        if (count > Expire.MAX_KEYS) {
            throw new IllegalArgumentException(
                    "entry expires " + count + " keys; the maximum is " + Expire.MAX_KEYS);
        }
    }
}
