package io.flaredb.server.migration;

import static com.google.common.primitives.Bytes.concat;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.raft.log.RaftLogEditor;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;

/**
 * Marks the etcd commands in the Raft logs of format 16, which the state machine must replay by the
 * rules of that format. Nothing else in a command shows which release has written it.
 *
 * <p>Every replica marks its log before it starts, and a leader sends its marked entries. All
 * replicas therefore apply an entry alike, however far each had flushed. A second mark has no
 * effect, so an interrupted migration is repeated from the start.
 */
public final class Format16Migration {
    /**
     * The protobuf encoding of {@code KeySpaceRequest.from_format_16 = true}. The etcd API is the
     * only extension of that format.
     */
    private static final byte[] MARK = {(byte) 0xA0, 0x02, 0x01};

    private Format16Migration() {}

    /** Marks the commands if the store has format 16, durably on return. */
    public static void run(StorageEngine engine) {
        if (engine.format() != 16) {
            return;
        }
        for (RegionId region : engine.regions().keySet()) {
            new RaftLogEditor(engine, region)
                    .rewriteCommands(stored ->
                            RaftCommandCodec.encode(mark(RaftCommandCodec.decode(stored))));
        }
    }

    private static RaftCommand mark(RaftCommand entry) {
        return switch (entry) {
            case RaftCommand.Stamped(long timeMillis, RaftCommand inner) ->
                    new RaftCommand.Stamped(timeMillis, mark(inner));
            case RaftCommand.InEpoch(long version, RaftCommand inner) ->
                    new RaftCommand.InEpoch(version, mark(inner));
            case RaftCommand.Batch(var parts) ->
                    new RaftCommand.Batch(
                            parts.stream()
                                    .map(part -> (RaftCommand.ClientCommand) mark(part))
                                    .toList());
            case RaftCommand.Write(Command.Extension command) ->
                    new RaftCommand.Write(mark(command));
            case RaftCommand.IdempotentWrite(var id, long nowMillis, Command.Extension command) ->
                    new RaftCommand.IdempotentWrite(id, nowMillis, mark(command));
            default -> entry;
        };
    }

    private static Command mark(Command.Extension command) {
        return new Command.Extension(
                command.namespace(),
                command.kind(),
                command.needsStamp(),
                Bytes.wrap(concat(command.payload().unsafeArray(), MARK)));
    }
}
