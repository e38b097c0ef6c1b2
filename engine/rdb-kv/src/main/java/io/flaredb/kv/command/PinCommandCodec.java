package io.flaredb.kv.command;

import io.flaredb.bytes.Bytes;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;

/** Encodes the {@link RaftCommand.PinCommand}s for {@link RaftCommandCodec}. */
final class PinCommandCodec {
    static final byte CUT = 70;
    static final byte UPDATE_PIN = 71;

    private PinCommandCodec() {}

    static int sizeOf(RaftCommand.PinCommand command) {
        int body =
                switch (command) {
                    case RaftCommand.Cut cut ->
                            CommandCodec.rangeSize(cut.range())
                                    + Integer.BYTES
                                    + cut.handles().stream()
                                            .mapToInt(each ->
                                                    ownerSize(each.owner()) + 2 * Long.BYTES + 1)
                                            .sum();
                    case RaftCommand.UpdatePin update -> ownerSize(update.owner()) + Long.BYTES + 1;
                };
        return 1 + Long.BYTES + body;
    }

    static ByteBuffer put(ByteBuffer out, RaftCommand.PinCommand command) {
        switch (command) {
            case RaftCommand.Cut(long timestamp, var range, var handles) -> {
                CommandCodec.putRange(out.put(CUT).putLong(timestamp), range)
                        .putInt(handles.size());
                for (SnapshotHandle each : handles) {
                    putOwner(out, each.owner())
                            .putLong(each.id())
                            .putLong(each.lifetimeMillis())
                            .put(flag(each.privileged()));
                }
            }
            case RaftCommand.UpdatePin(long timestamp, String owner, long id, boolean release) ->
                    putOwner(out.put(UPDATE_PIN).putLong(timestamp), owner)
                            .putLong(id)
                            .put(flag(release));
        }
        return out;
    }

    static RaftCommand get(byte tag, ByteBuffer in) {
        long timestamp = in.getLong();
        return tag == CUT
                ? new RaftCommand.Cut(
                        timestamp,
                        CommandCodec.getRange(in),
                        RaftCommandCodec.getList(
                                in, SnapshotHandle.MAX_OPEN, PinCommandCodec::getHandle))
                : new RaftCommand.UpdatePin(timestamp, getOwner(in), in.getLong(), in.get() != 0);
    }

    private static SnapshotHandle getHandle(ByteBuffer in) {
        return new SnapshotHandle(getOwner(in), in.getLong(), in.getLong(), in.get() != 0);
    }

    private static int ownerSize(String owner) {
        return CommandCodec.keySize(Bytes.utf8(owner));
    }

    private static ByteBuffer putOwner(ByteBuffer out, String owner) {
        return CommandCodec.putKey(out, Bytes.utf8(owner));
    }

    private static String getOwner(ByteBuffer in) {
        return new String(CommandCodec.getKey(in).unsafeArray(), StandardCharsets.UTF_8);
    }

    private static byte flag(boolean value) {
        return (byte) (value ? 1 : 0);
    }
}
