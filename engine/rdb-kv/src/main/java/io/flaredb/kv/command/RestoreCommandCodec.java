package io.flaredb.kv.command;

import static io.flaredb.kv.command.CommandCodec.getAll;
import static io.flaredb.kv.command.CommandCodec.getKey;
import static io.flaredb.kv.command.CommandCodec.getValue;
import static io.flaredb.kv.command.CommandCodec.unknownTag;

import io.flaredb.storage.RawEntry;
import java.nio.ByteBuffer;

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
 * the same, migrated from format 16  [u8 7] ...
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
    private static final byte LOAD_FORMAT_16_EXTENSIONS = 7;

    private RestoreCommandCodec() {}

    static EntryWriter put(EntryWriter out, Command.Restore command) {
        out.u8(RESTORE).u64(command.attempt());
        return switch (command.step()) {
            case RestoreStep.Close(long backupId, long restoredAttempt) ->
                    out.u8(CLOSE).u64(backupId).u64(restoredAttempt);
            case RestoreStep.Cancel() -> out.u8(CANCEL);
            case RestoreStep.Begin(long versionBase) -> out.u8(BEGIN).u64(versionBase);
            case RestoreStep.Open() -> out.u8(OPEN);
            case RestoreStep.Load(var entries) ->
                    out.u8(LOAD).each(entries, RestoreCommandCodec::putEntry);
            case RestoreStep.LoadExtensions(var entries, boolean isFromFormat16) ->
                    out.u8(isFromFormat16 ? LOAD_FORMAT_16_EXTENSIONS : LOAD_EXTENSIONS)
                            .each(
                                    entries,
                                    (to, entry) -> to.value(entry.key()).value(entry.value()));
        };
    }

    private static void putEntry(EntryWriter out, RestoreStep.Entry entry) {
        out.key(entry.key()).u64(entry.version()).u64(entry.ttlMillis()).value(entry.value());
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
                    case LOAD -> new RestoreStep.Load(getAll(in, RestoreCommandCodec::getEntry));
                    case LOAD_EXTENSIONS, LOAD_FORMAT_16_EXTENSIONS ->
                            new RestoreStep.LoadExtensions(
                                    getAll(in, RestoreCommandCodec::getExtensionEntry),
                                    step == LOAD_FORMAT_16_EXTENSIONS);
                    case OPEN -> new RestoreStep.Open();
                    default -> throw unknownTag("a restore step in the Raft log", step);
                });
    }

    private static RestoreStep.Entry getEntry(ByteBuffer in) {
        return new RestoreStep.Entry(getKey(in), in.getLong(), in.getLong(), getValue(in));
    }

    private static RawEntry getExtensionEntry(ByteBuffer in) {
        return new RawEntry(getValue(in), getValue(in));
    }
}
