package io.flaredb.kv.session;

import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.ObjLongConsumer;
import org.jspecify.annotations.Nullable;

/** The deduplication state of one client session. Owned by a {@link SessionTable}. */
final class SessionState {
    private final SessionId id;
    private final NavigableMap<Long, ResultBlock> blocks = new TreeMap<>(); // no empty blocks
    private @Nullable ResultBlock latest; // the last block used; the next write usually hits it
    private long lowest; // results below this sequence number have expired
    private long lastActiveMillis;
    private long lastPosition; // a log position, see SessionKeys
    private long bytes;

    SessionState(SessionId id, long lowest, long lastActiveMillis, long lastPosition) {
        this.id = id;
        this.lowest = lowest;
        this.lastActiveMillis = lastActiveMillis;
        this.lastPosition = lastPosition;
    }

    SessionId id() {
        return id;
    }

    long lowest() {
        return lowest;
    }

    long lastActiveMillis() {
        return lastActiveMillis;
    }

    long lastPosition() {
        return lastPosition;
    }

    /** Returns the approximate heap size of the results. */
    long bytes() {
        return bytes;
    }

    void forEach(ObjLongConsumer<byte[]> each) {
        blocks.values().forEach(block -> block.forEach(each));
    }

    /** Returns the block with this number, or null if it has no results. */
    @Nullable ResultBlock block(long number) {
        if (latest == null || latest.number() != number) {
            latest = blocks.get(number);
        }
        return latest;
    }

    byte @Nullable [] outcome(long sequence) {
        ResultBlock block = block(ResultBlock.of(sequence));
        return block == null ? null : block.outcome(sequence);
    }

    void touch(long nowMillis, long position) {
        lastActiveMillis = nowMillis;
        lastPosition = position;
    }

    void put(long sequence, byte[] outcome) {
        long number = ResultBlock.of(sequence);
        ResultBlock block = block(number);
        if (block == null) {
            block = new ResultBlock(number);
            blocks.put(number, block);
        }
        bytes -= block.bytes();
        block.put(sequence, outcome);
        bytes += block.bytes();
    }

    /** Discards the results below {@code sequence}. */
    void raiseLowest(long sequence) {
        if (sequence <= lowest) {
            return;
        }
        lowest = sequence;
        while (!blocks.isEmpty()) {
            ResultBlock first = blocks.firstEntry().getValue();
            bytes -= first.bytes();
            first.expireBelow(lowest);
            bytes += first.bytes();
            if (!first.isEmpty()) {
                break;
            }
            blocks.pollFirstEntry();
            latest = null;
        }
    }

    /** Discards the result with the lowest sequence number. */
    void evictOldestResult() {
        raiseLowest(blocks.firstEntry().getValue().lowestSequence() + 1);
    }

    boolean hasMultipleResults() {
        return blocks.size() > 1
                || (!blocks.isEmpty() && blocks.firstEntry().getValue().size() > 1);
    }
}
