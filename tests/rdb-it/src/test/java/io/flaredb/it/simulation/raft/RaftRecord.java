package io.flaredb.it.simulation.raft;

import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.shaded.jraft.entity.RaftOutter.SnapshotMeta;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.Arrays;

/** A log entry with either voters or a command, or the position and the voters of a snapshot. */
record RaftRecord(long index, long term, Voters voters, byte[] command) {
    RaftRecord(long index, long term, Voters voters) {
        this(index, term, voters, new byte[0]);
    }

    boolean isConfiguration() {
        return command.length == 0;
    }

    /** Uses the production format, in which a split seeds the log of its child. */
    byte[] encodeHeader() {
        var meta = SnapshotMeta.newBuilder().setLastIncludedIndex(index).setLastIncludedTerm(term);
        voters.current().forEach(peer -> meta.addPeers(PeerIdCodec.of(peer).toString()));
        voters.previous().forEach(peer -> meta.addOldPeers(PeerIdCodec.of(peer).toString()));
        return meta.build().toByteArray();
    }

    byte[] encode() {
        byte[] header = encodeHeader();
        return ByteBuffer.allocate(Integer.BYTES + header.length + command.length)
                .putInt(header.length)
                .put(header)
                .put(command)
                .array();
    }

    static RaftRecord decode(byte[] stored) {
        int end = Integer.BYTES + ByteBuffer.wrap(stored).getInt();
        return decode(
                Arrays.copyOfRange(stored, Integer.BYTES, end),
                Arrays.copyOfRange(stored, end, stored.length));
    }

    static RaftRecord decode(byte[] header, byte[] command) {
        try {
            SnapshotMeta meta = SnapshotMeta.parseFrom(header);
            var voters =
                    new Voters(
                            meta.getPeersList().stream().map(PeerIdCodec::parse).toList(),
                            meta.getOldPeersList().stream().map(PeerIdCodec::parse).toList());
            return new RaftRecord(
                    meta.getLastIncludedIndex(), meta.getLastIncludedTerm(), voters, command);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
