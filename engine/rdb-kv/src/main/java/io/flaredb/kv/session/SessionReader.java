package io.flaredb.kv.session;

import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.ResultCodec;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.engine.ReplicaStorage;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Reads the committed deduplication records of a region. */
record SessionReader(ReplicaStorage storage, SessionKeys keys) {
    @Nullable SessionState session(SessionId id) {
        byte[] stored = storage.getRegionState(ColumnFamily.REQUESTS, keys.session(id));
        return stored == null ? null : SessionState.decode(this, id, ByteBuffer.wrap(stored));
    }

    /** Reads a block that must have results at or above the sequence number {@code lowest}. */
    ResultBlock block(SessionId id, long number, long lowest) {
        byte[] stored = storage.getRegionState(ColumnFamily.REQUESTS, keys.block(id, number));
        if (stored == null) {
            throw ResultCodec.corrupt();
        }
        ResultBlock block = new ResultBlock(number);
        try {
            ResultBlock.decode(
                    ResultBlock.slot(number),
                    ByteBuffer.wrap(stored),
                    (result, sequence) -> {
                        if (sequence >= lowest && ResultBlock.of(sequence) == number) {
                            block.put(sequence, result);
                        }
                    });
        } catch (BufferUnderflowException e) {
            throw ResultCodec.corrupt();
        }
        if (block.isEmpty()) {
            throw ResultCodec.corrupt();
        }
        return block;
    }

    void forEachSession(KeyRange range, Consumer<SessionState> each) {
        forEach(
                range,
                (key, value) ->
                        each.accept(SessionState.decode(this, SessionKeys.sessionId(key), value)));
    }

    /** Visits the keys, positioned after their kind, and the values in a range of one kind. */
    void forEach(KeyRange range, BiConsumer<ByteBuffer, ByteBuffer> each) {
        try {
            storage.scanRegionState(
                    ColumnFamily.REQUESTS,
                    range,
                    entry ->
                            each.accept(
                                    ByteBuffer.wrap(entry.key().unsafeArray())
                                            .position(SessionKeys.KIND_OFFSET + 1),
                                    ByteBuffer.wrap(entry.value().unsafeArray())));
        } catch (BufferUnderflowException e) {
            throw ResultCodec.corrupt();
        }
    }
}
