package io.flaredb.server.migration;

import static com.google.common.primitives.Bytes.concat;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.UnknownFieldSet;
import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.command.RestoreStep;
import io.flaredb.raft.log.RaftLogEditor;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import java.util.Arrays;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongUnaryOperator;
import java.util.function.UnaryOperator;

/**
 * Marks the etcd commands and restores in the Raft logs of format 16, which the state machine must
 * replay by the rules of that format. Nothing else in a command shows which release has written it.
 *
 * <p>Every replica marks its log before it starts, and a leader sends its marked entries. All
 * replicas therefore apply an entry alike, however far each had flushed. An interrupted migration
 * continues with the commands that have no mark.
 */
public final class Format16Migration {
    /**
     * {@code KeySpaceRequest.from_format_16}. The etcd API is the only extension of that format.
     */
    private static final int MARK_FIELD = 36;

    private static final byte[] MARK =
            UnknownFieldSet.newBuilder()
                    .addField(MARK_FIELD, UnknownFieldSet.Field.newBuilder().addVarint(1).build())
                    .build()
                    .toByteArray();

    private Format16Migration() {}

    /**
     * Marks the commands if the store has format 16, durably on return.
     *
     * @throws DataDirectoryUnusableException if the disk lacks the space. Nothing is written then
     */
    public static void run(StorageEngine engine) {
        if (engine.format() != 16) {
            return;
        }
        markLogs(engine, engine.diskSpace()::missingBytesFor);
    }

    static void markLogs(StorageEngine engine, LongUnaryOperator missingBytesFor) {
        checkSpace(engine, missingBytesFor);
        rewriteLogs(engine, Format16Migration::mark);
    }

    private static void checkSpace(StorageEngine engine, LongUnaryOperator missingBytesFor) {
        AtomicLong changedBytes = new AtomicLong();
        rewriteLogs(
                engine,
                stored -> {
                    if (!Arrays.equals(mark(stored), stored)) {
                        changedBytes.addAndGet(stored.length);
                    }
                    return stored;
                });
        long neededBytes = 2 * changedBytes.get(); // in the WAL, and in the files of its flush
        long missingBytes = missingBytesFor.applyAsLong(neededBytes);
        if (missingBytes > 0) {
            throw new DataDirectoryUnusableException(
                    "the upgrade of the store's data directory from format 16 needs %d MiB more free disk space; free that space and start this release again"
                            .formatted(Math.ceilDiv(missingBytes, 1 << 20)));
        }
    }

    private static void rewriteLogs(StorageEngine engine, UnaryOperator<byte[]> rewrite) {
        for (RegionId region : engine.regions().keySet()) {
            new RaftLogEditor(engine, region).rewriteCommands(rewrite);
        }
    }

    private static byte[] mark(byte[] stored) {
        return RaftCommandCodec.encode(mark(RaftCommandCodec.decode(stored)));
    }

    private static RaftCommand mark(RaftCommand entry) {
        return switch (entry) {
            case RaftCommand.Stamped(long timeMillis, var wallTime, RaftCommand inner) ->
                    new RaftCommand.Stamped(timeMillis, wallTime, mark(inner));
            case RaftCommand.InEpoch(long version, RaftCommand inner) ->
                    new RaftCommand.InEpoch(version, mark(inner));
            case RaftCommand.Batch(var parts) ->
                    new RaftCommand.Batch(
                            parts.stream()
                                    .map(part -> (RaftCommand.ClientCommand) mark(part))
                                    .toList());
            case RaftCommand.Write(var command) -> new RaftCommand.Write(mark(command));
            case RaftCommand.IdempotentWrite(var id, long nowMillis, var command) ->
                    new RaftCommand.IdempotentWrite(id, nowMillis, mark(command));
            default -> entry;
        };
    }

    private static Command mark(Command command) {
        return switch (command) {
            case Command.Extension extension -> markPayload(extension);
            case Command.Restore(long attempt, RestoreStep.LoadExtensions load) ->
                    new Command.Restore(
                            attempt, new RestoreStep.LoadExtensions(load.entries(), true));
            default -> command;
        };
    }

    private static boolean needsMark(Bytes payload) {
        try {
            return !UnknownFieldSet.parseFrom(payload.unsafeArray()).hasField(MARK_FIELD);
        } catch (InvalidProtocolBufferException _) {
            return false; // Every release rejects this command.
        }
    }

    private static Command markPayload(Command.Extension command) {
        if (!needsMark(command.payload())) {
            return command;
        }
        return new Command.Extension(
                command.namespace(),
                command.kind(),
                command.needsStamp(),
                Bytes.wrap(concat(command.payload().unsafeArray(), MARK)));
    }
}
