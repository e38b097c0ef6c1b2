package io.flaredb.raft.snapshot;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.raft.jraft.SnapshotLocation;
import io.flaredb.shaded.jraft.entity.RaftOutter.SnapshotMeta;
import io.flaredb.shaded.jraft.error.RaftError;
import io.flaredb.shaded.jraft.storage.snapshot.SnapshotReader;
import io.flaredb.shaded.jraft.storage.snapshot.SnapshotWriter;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.raftlog.RaftLog;
import java.io.IOException;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Implements JRaft's snapshot reader and writer for snapshots that consist only of metadata: the
 * index, term and configuration. The data stays in the storage engine, so the file lists are empty.
 */
final class MetadataSnapshot {
    private MetadataSnapshot() {}

    static SnapshotMeta parse(byte[] encoded) {
        try {
            SnapshotMeta meta = SnapshotMeta.parseFrom(encoded);
            meta.getPeersList().forEach(PeerIdCodec::parse);
            meta.getOldPeersList().forEach(PeerIdCodec::parse);
            return meta;
        } catch (InvalidProtocolBufferException | IllegalArgumentException e) {
            throw new DataCorruptionException("the region's snapshot metadata is corrupt", e);
        }
    }

    /** Reads the metadata of an existing snapshot. */
    static class Reader extends SnapshotReader {
        private final SnapshotLocation location;

        Reader(SnapshotLocation location) {
            this.location = location;
        }

        @Override
        public boolean init(Void unused) {
            return true;
        }

        @Override
        public void shutdown() {
            // There are no resources to release.
        }

        @Override
        public SnapshotMeta load() {
            return location.meta();
        }

        @Override
        public String generateURIForCopy() {
            return location.uri();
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
            // There are no resources to release.
        }
    }

    /** Saves the metadata of a new snapshot after the applied data has been flushed. */
    static final class Writer extends SnapshotWriter {
        private final RaftLog log;
        private @Nullable SnapshotMeta meta;

        Writer(RaftLog log) {
            this.log = log;
        }

        @Override
        public boolean init(Void unused) {
            return true;
        }

        @Override
        public void shutdown() {
            // There are no resources to release.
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
                throw new IOException(e); // JRaft reports only IOException to the caller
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
