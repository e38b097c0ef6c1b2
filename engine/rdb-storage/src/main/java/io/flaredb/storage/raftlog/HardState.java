package io.flaredb.storage.raftlog;

import io.flaredb.storage.DataCorruptionException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;

/**
 * The Raft state that a replica must persist before it responds to a message: its current term and
 * its vote in that term ({@code currentTerm} and {@code votedFor} in figure 2 of the Raft paper).
 *
 * @param term the current term, unsigned
 * @param vote the candidate that received the vote, or an empty string if there is none
 */
public record HardState(long term, String vote) {
    /** The state of a replica that has not seen any term. */
    public static final HardState NONE = new HardState(0, "");

    /** Encodes this state as {@code [term u64 BE][vote UTF-8]}; {@link #NONE} has no bytes. */
    public byte[] encode() {
        if (equals(NONE)) {
            return new byte[0];
        }
        byte[] name = vote.getBytes(StandardCharsets.UTF_8);
        return ByteBuffer.allocate(Long.BYTES + name.length).putLong(term).put(name).array();
    }

    /**
     * Decodes the output of {@link #encode} from all remaining bytes of the buffer.
     *
     * @throws DataCorruptionException if the term is truncated
     */
    public static HardState decode(ByteBuffer in) {
        if (in.hasRemaining() && in.remaining() < Long.BYTES) {
            throw new DataCorruptionException(
                    "a stored Raft term is corrupt: it has "
                            + in.remaining()
                            + " bytes instead of 8");
        }
        return in.hasRemaining()
                ? new HardState(in.getLong(), StandardCharsets.UTF_8.decode(in).toString())
                : NONE;
    }
}
