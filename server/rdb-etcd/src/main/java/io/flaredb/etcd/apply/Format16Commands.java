package io.flaredb.etcd.apply;

import io.flaredb.etcd.proto.ImportStep;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.runtime.RejectionReason;

/**
 * Gives the commands in a log of store format 16 their original effects, which clients have seen.
 *
 * <p>That format paused between expensive writes, so its log has attempts that had no effect. Only
 * the commands that the migration has marked start and observe a pause. They precede all other
 * commands, the first of which deletes the pause.
 */
final class Format16Commands {
    private static final long MIN_PAUSE_MILLIS = 300;
    private static final long MAX_PAUSE_MILLIS = 2_000;

    private Format16Commands() {}

    /** The field was a boolean then, so the parser keeps it as an unknown one. */
    static boolean finishesImport(ImportStep step) {
        return step.getUnknownFields().hasField(ImportStep.FINISH_FIELD_NUMBER);
    }

    /** Throws {@link BlockedException} if a write had no effect because of a pause. */
    static void checkPause(KeySpaceRequest request, KeySpaceUpdate update) {
        if (update.isFromFormat16
                && request.getIsExpensive()
                && update.regionTimeMillis() < update.state.getWritePauseEndMs()) {
            throw new BlockedException(RejectionReason.LARGE_WRITE);
        }
    }

    /** Called after a command has been executed. */
    static void afterCommand(KeySpaceUpdate update) {
        if (!update.isFromFormat16) {
            update.state.clearWritePauseEndMs();
        }
    }

    /** Called before the counters of a completed pending write are cleared. */
    static void afterPendingWrite(KeySpaceUpdate update) {
        if (update.isFromFormat16) {
            long now = update.regionTimeMillis();
            long durationMillis = now - update.state.getWriteStartMs();
            update.state.setWritePauseEndMs(
                    now + Math.clamp(durationMillis, MIN_PAUSE_MILLIS, MAX_PAUSE_MILLIS));
        }
    }
}
