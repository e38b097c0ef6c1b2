package io.flaredb.kv.command;

import io.flaredb.storage.RawEntry;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/**
 * Encodes and decodes the restore commands for {@link CommandCodec}.
 *
 * <pre>
 * restore  [u8 80][u64 attempt][step]
 *
 * close    [u8 1][u64 backup ID][u64 restored attempt]
 * cancel   [u8 2]
 * begin    [u8 3][u64 version base]
 * load     [u8 4] n x [u16 key size][key][u64 version][u64 TTL ms][u32 value size][value]
 * open     [u8 5]
 * load extensions  [u8 6] n x [u32 key size][key][u32 value size][value]
 * </pre>
 */
final class RestoreCommandCodec {
    static final byte RESTORE = 80;

    private static final byte CLOSE = 1;
    private static final byte CANCEL = 2;
    private static final byte BEGIN = 3;
    private static final byte LOAD = 4;
    private static final byte OPEN = 5;
    private static final byte LOAD_EXTENSIONS = 6;

    private RestoreCommandCodec() {}

    /** Returns the size of the encoding without its tag. */
    static int sizeOf(Command.Restore command) {
        return Long.BYTES
                + 1
                + switch (command.step()) {
                    case RestoreStep.Close unused -> 2 * Long.BYTES;
                    case RestoreStep.Begin unused -> Long.BYTES;
                    case RestoreStep.LoadExtensions(var entries) ->
                            entries.stream()
                                    .mapToInt(each ->
                                            2 * Integer.BYTES
                                                    + each.key().size()
                                                    + each.value().size())
                                    .sum();
                    case RestoreStep.Cancel() -> 0;
                    case RestoreStep.Open() -> 0;
                    case RestoreStep.Load(var entries) ->
                            entries.stream().mapToInt(RestoreCommandCodec::entrySize).sum();
                };
    }

    private static int entrySize(RestoreStep.Entry entry) {
        return CommandCodec.keySize(entry.key())
                + 2 * Long.BYTES
                + Integer.BYTES
                + entry.value().size();
    }

    static ByteBuffer put(ByteBuffer out, Command.Restore command) {
        out.put(RESTORE).putLong(command.attempt());
        return switch (command.step()) {
            case RestoreStep.Close(long backupId, long restoredAttempt) ->
                    out.put(CLOSE).putLong(backupId).putLong(restoredAttempt);
            case RestoreStep.Cancel() -> out.put(CANCEL);
            case RestoreStep.Begin(long versionBase) -> out.put(BEGIN).putLong(versionBase);
            case RestoreStep.Open() -> out.put(OPEN);
            case RestoreStep.LoadExtensions(var entries) -> {
                out.put(LOAD_EXTENSIONS);
                for (RawEntry entry : entries) {
                    CommandCodec.putValue(out, entry.key());
                    CommandCodec.putValue(out, entry.value());
                }
                yield out;
            }
            case RestoreStep.Load(var entries) -> {
                out.put(LOAD);
                for (RestoreStep.Entry entry : entries) {
                    CommandCodec.putKey(out, entry.key())
                            .putLong(entry.version())
                            .putLong(entry.ttlMillis());
                    CommandCodec.putValue(out, entry.value());
                }
                yield out;
            }
        };
    }

    /** Decodes the command whose tag has already been read from {@code in}. */
    static Command.Restore get(ByteBuffer in) {
        long attempt = in.getLong();
        byte step = in.get();
        return new Command.Restore(
                attempt,
                switch (step) {
                    case CLOSE -> new RestoreStep.Close(in.getLong(), in.getLong());
                    case CANCEL -> new RestoreStep.Cancel();
                    case BEGIN -> new RestoreStep.Begin(in.getLong());
                    case LOAD -> getLoad(in);
                    case LOAD_EXTENSIONS -> getLoadExtensions(in);
                    case OPEN -> new RestoreStep.Open();
                    default ->
                            throw CommandCodec.unknownTag("a restore step in the Raft log", step);
                });
    }

    private static RestoreStep getLoad(ByteBuffer in) {
        List<RestoreStep.Entry> entries = new ArrayList<>();
        while (in.hasRemaining()) {
            entries.add(
                    new RestoreStep.Entry(
                            CommandCodec.getKey(in),
                            in.getLong(),
                            in.getLong(),
                            CommandCodec.getBytes(in, in.getInt())));
        }
        return new RestoreStep.Load(entries);
    }

    private static RestoreStep getLoadExtensions(ByteBuffer in) {
        List<RawEntry> entries = new ArrayList<>();
        while (in.hasRemaining()) {
            entries.add(
                    new RawEntry(
                            CommandCodec.getBytes(in, in.getInt()),
                            CommandCodec.getBytes(in, in.getInt())));
        }
        return new RestoreStep.LoadExtensions(entries);
    }
}
