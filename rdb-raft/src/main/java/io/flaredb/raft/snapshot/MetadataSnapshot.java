package io.flaredb.raft.snapshot;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.shaded.jraft.entity.PeerId;
import io.flaredb.shaded.jraft.entity.RaftOutter.SnapshotMeta;
import io.flaredb.shaded.jraft.error.RaftError;
import io.flaredb.shaded.jraft.storage.snapshot.SnapshotReader;
import io.flaredb.shaded.jraft.storage.snapshot.SnapshotWriter;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.raftlog.RaftLog;
import java.io.IOException;
import java.util.Base64;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** A snapshot that is only a note: index, term and members; the library thinks of it as files. */
final class MetadataSnapshot {
    private static final String SCHEME = "flaredb:";

    private MetadataSnapshot() {}

    /** A snapshot, and the replica that can send what goes with it. */
    record At(RaftPeer peer, SnapshotMeta meta) {
        static At fromUri(String uri) {
            String[] parts = uri.split(":", 3);
            if (parts.length != 3 || !uri.startsWith(SCHEME)) {
                throw new IllegalArgumentException("no snapshot of ours: " + uri);
            }
            return new At(
                    PeerIdCodec.peer(new PeerId(parts[1], 0)),
                    parse(Base64.getUrlDecoder().decode(parts[2])));
        }

        String uri() {
            return SCHEME + peer + ":" + Base64.getUrlEncoder().encodeToString(meta.toByteArray());
        }
    }

    static SnapshotMeta parse(byte[] noted) {
        try {
            return SnapshotMeta.parseFrom(noted);
        } catch (InvalidProtocolBufferException e) {
            throw new DataCorruptionException("a region's snapshot is unreadable", e);
        }
    }

    /** One to start from. */
    static class Reader extends SnapshotReader {
        private final At at;

        Reader(At at) {
            this.at = at;
        }

        @Override
        public boolean init(Void nothing) {
            return true;
        }

        @Override
        public void shutdown() {
            // Nothing is held.
        }

        @Override
        public SnapshotMeta load() {
            return at.meta();
        }

        @Override
        public String generateURIForCopy() {
            return at.uri();
        }

        @Override
        public String getPath() {
            return "";
        }

        @Override
        public Set<String> listFiles() {
            return Set.of();
        }

        @Override
        public @Nullable Message getFileMeta(String fileName) {
            return null;
        }

        @Override
        public void close() {
            // Nothing is held.
        }
    }

    /** One about to be noted, once the records are flushed. */
    static final class Writer extends SnapshotWriter {
        private final RaftLog log;
        private @Nullable SnapshotMeta meta;

        Writer(RaftLog log) {
            this.log = log;
        }

        @Override
        public boolean init(Void nothing) {
            return true;
        }

        @Override
        public void shutdown() {
            // Nothing is held.
        }

        @Override
        public boolean saveMeta(SnapshotMeta flushed) {
            meta = flushed;
            return true;
        }

        @Override
        public void close() throws IOException {
            close(false);
        }

        @Override
        public void close(boolean keepDataOnError) throws IOException {
            if (!isOk() || meta == null) {
                return;
            }
            try {
                log.saveSnapshot(meta.toByteArray());
            } catch (RuntimeException e) {
                setError(RaftError.EIO, "%s", String.valueOf(e.getMessage()));
                throw new IOException(e); // of anything else the library would tell nobody
            }
        }

        @Override
        public boolean addFile(String fileName, @Nullable Message fileMeta) {
            return false;
        }

        @Override
        public boolean removeFile(String fileName) {
            return false;
        }

        @Override
        public String getPath() {
            return "";
        }

        @Override
        public Set<String> listFiles() {
            return Set.of();
        }

        @Override
        public @Nullable Message getFileMeta(String fileName) {
            return null;
        }
    }
}
