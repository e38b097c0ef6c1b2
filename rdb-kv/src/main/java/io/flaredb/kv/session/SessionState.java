package io.flaredb.kv.session;

import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.ObjLongConsumer;
import org.jspecify.annotations.Nullable;

/** What is remembered of one session's writes. Belongs to its {@link SessionTable}. */
final class SessionState {
    private final SessionId id;
    private final NavigableMap<Long, ResultBlock> blocks = new TreeMap<>(); // none is empty
    private @Nullable ResultBlock latest; // looked for last; the next write is mostly in it too
    private long lowest; // sequences below are forgotten
    private long lastActiveMillis;
    private long lastPlace; // in the log, see RequestKey
    private long bytes;

    SessionState(SessionId id, long lowest, long lastActiveMillis, long lastPlace) {
        this.id = id;
        this.lowest = lowest;
        this.lastActiveMillis = lastActiveMillis;
        this.lastPlace = lastPlace;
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

    long lastPlace() {
        return lastPlace;
    }

    /** About how much memory the outcomes take. */
    long bytes() {
        return bytes;
    }

    void forEach(ObjLongConsumer<byte[]> each) {
        blocks.values().forEach(block -> block.forEach(each));
    }

    /** Null: nothing in it is remembered. */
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

    void touch(long nowMillis, long place) {
        lastActiveMillis = nowMillis;
        lastPlace = place;
    }

    void remember(long sequence, byte[] outcome) {
        long number = ResultBlock.of(sequence);
        ResultBlock block = block(number);
        if (block == null) {
            block = new ResultBlock(number);
            blocks.put(number, block);
        }
        bytes -= block.bytes();
        block.remember(sequence, outcome);
        bytes += block.bytes();
    }

    /** Forgets what is below {@code sequence}. */
    void raiseLowest(long sequence) {
        if (sequence <= lowest) {
            return;
        }
        lowest = sequence;
        while (!blocks.isEmpty()) {
            ResultBlock first = blocks.firstEntry().getValue();
            bytes -= first.bytes();
            first.forgetBelow(lowest);
            bytes += first.bytes();
            if (!first.isEmpty()) {
                break;
            }
            blocks.pollFirstEntry();
            latest = null;
        }
    }

    /** Forgets the eldest write that is remembered. */
    void dropFirst() {
        raiseLowest(blocks.firstEntry().getValue().eldest() + 1);
    }

    /** Whether more than one write is remembered. */
    boolean remembersSeveral() {
        return blocks.size() > 1
                || (!blocks.isEmpty() && blocks.firstEntry().getValue().size() > 1);
    }
}
