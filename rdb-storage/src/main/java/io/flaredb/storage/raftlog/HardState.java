package io.flaredb.storage.raftlog;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;

/**
 * What a member of a group must not forget: the newest term it has seen and whom it voted for in
 * it. (Raft paper, figure 2: currentTerm and votedFor.)
 *
 * @param term unsigned
 * @param vote name of the candidate; empty: none
 */
public record HardState(long term, String vote) {
    /** Of a member that has seen nothing yet. */
    public static final HardState NONE = new HardState(0, "");

    /** The term as u64 and the vote; nothing at all for {@link #NONE}. */
    byte[] encode() {
        if (equals(NONE)) {
            return new byte[0];
        }
        byte[] name = vote.getBytes(StandardCharsets.UTF_8);
        return ByteBuffer.allocate(Long.BYTES + name.length).putLong(term).put(name).array();
    }

    /** Reads all that remains of what {@link #encode} has made. */
    public static HardState decode(ByteBuffer in) {
        return in.hasRemaining()
                ? new HardState(in.getLong(), StandardCharsets.UTF_8.decode(in).toString())
                : NONE;
    }
}
