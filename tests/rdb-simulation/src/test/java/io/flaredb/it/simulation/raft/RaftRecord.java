package io.flaredb.it.simulation.raft;

import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.shaded.jraft.entity.EnumOutter.EntryType;
import io.flaredb.shaded.jraft.entity.LogEntry;
import io.flaredb.shaded.jraft.entity.LogId;
import io.flaredb.shaded.jraft.entity.PeerId;
import io.flaredb.shaded.jraft.entity.RaftOutter.SnapshotMeta;
import io.flaredb.shaded.jraft.entity.codec.v2.V2Decoder;
import io.flaredb.shaded.jraft.entity.codec.v2.V2Encoder;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A log entry with either voters or a command, or the position and the voters of a snapshot. Both
 * are stored in the production format, because production code reads them for its votes.
 */
record RaftRecord(long index, long term, Voters voters, byte[] command) {
    RaftRecord(long index, long term, Voters voters) {
        this(index, term, voters, new byte[0]);
    }

    boolean isConfiguration() {
        return command.length == 0;
    }

    byte[] encodeSnapshot() {
        var meta = SnapshotMeta.newBuilder().setLastIncludedIndex(index).setLastIncludedTerm(term);
        voters.current().forEach(peer -> meta.addPeers(PeerIdCodec.of(peer).toString()));
        voters.previous().forEach(peer -> meta.addOldPeers(PeerIdCodec.of(peer).toString()));
        return meta.build().toByteArray();
    }

    static RaftRecord decodeSnapshot(byte[] stored) {
        try {
            SnapshotMeta meta = SnapshotMeta.parseFrom(stored);
            var voters =
                    new Voters(
                            meta.getPeersList().stream().map(PeerIdCodec::parse).toList(),
                            meta.getOldPeersList().stream().map(PeerIdCodec::parse).toList());
            return new RaftRecord(meta.getLastIncludedIndex(), meta.getLastIncludedTerm(), voters);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    byte[] encodeEntry() {
        LogEntry entry = new LogEntry(EntryType.ENTRY_TYPE_DATA);
        entry.setId(new LogId(index, term));
        if (isConfiguration()) {
            entry.setType(EntryType.ENTRY_TYPE_CONFIGURATION);
            entry.setPeers(voters.current().stream().map(PeerIdCodec::of).toList());
            entry.setOldPeers(voters.previous().stream().map(PeerIdCodec::of).toList());
        } else {
            entry.setData(ByteBuffer.wrap(command));
        }
        return V2Encoder.INSTANCE.encode(entry);
    }

    static RaftRecord decodeEntry(byte[] stored) {
        LogEntry entry = V2Decoder.INSTANCE.decode(stored);
        ByteBuffer data = entry.getData().duplicate();
        byte[] command = new byte[data.remaining()];
        data.get(command);
        var voters = new Voters(peers(entry.getPeers()), peers(entry.getOldPeers()));
        return new RaftRecord(entry.getId().getIndex(), entry.getId().getTerm(), voters, command);
    }

    private static List<RaftPeer> peers(@Nullable List<PeerId> ids) {
        return ids == null ? List.of() : ids.stream().map(PeerIdCodec::peer).toList();
    }
}
