package io.flaredb.etcd.apply;

import com.google.protobuf.ByteString;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.TxnRunner;
import io.flaredb.etcd.proto.PendingWrite;
import io.flaredb.storage.DataCorruptionException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The part of the deletion of a lease and its keys that one log entry executes. */
final class LeaseDeletion {
    private final KeySpaceUpdate update;
    private final PendingWrite write;
    private final long maxBytes;
    private final List<ByteString> keys = new ArrayList<>();
    private long costBytes;

    /** Selects the next keys, until their deletion exceeds {@code maxBytes} of memory. */
    LeaseDeletion(KeySpaceUpdate update, PendingWrite write, long maxBytes) {
        this.update = update;
        this.write = write;
        this.maxBytes = maxBytes;
        update.reader()
                .scanAttachedKeys(
                        write.getLease(),
                        write.getNextKey(),
                        key -> {
                            keys.add(key);
                            costBytes += TxnRunner.costOfDeleting(key);
                            return costBytes <= maxBytes;
                        });
    }

    /** Returns whether this is the last part. */
    boolean isComplete() {
        return costBytes <= maxBytes;
    }

    /** Returns the rest of the deletion, or null if it has ended. */
    @Nullable PendingWrite execute(long revision) {
        update.allowance.use(costBytes);
        var position = new ChangePosition(revision, write.getOrdinal());
        for (ByteString key : keys) {
            update.writer.delete(
                    position,
                    require(
                            update.reader().get(key, ChangePosition.startOf(Long.MAX_VALUE)),
                            "a key of a lease"));
            position = position.next();
        }
        if (!isComplete()) {
            return write.toBuilder()
                    .setOrdinal(position.ordinal())
                    .setNextKey(keys.getLast().concat(KeySpaceLayout.ZERO_BYTE))
                    .build();
        }
        update.publish(position);
        update.countLease(require(update.reader().lease(write.getLease()), "a lease").owner(), -1);
        update.writer.deleteLease(write.getLease());
        return null;
    }

    private <T> T require(@Nullable T stored, String description) {
        if (stored == null) {
            throw new DataCorruptionException(
                    "the %s has lost %s"
                            .formatted(update.reader().layout().namespace(), description),
                    null);
        }
        return stored;
    }
}
