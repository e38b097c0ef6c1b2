package io.flaredb.raft.group;

import io.flaredb.raft.log.EngineLogStorage;
import io.flaredb.raft.log.EngineMetaStorage;
import io.flaredb.raft.snapshot.SnapshotManager;
import io.flaredb.shaded.jraft.JRaftServiceFactory;
import io.flaredb.shaded.jraft.entity.codec.LogEntryCodecFactory;
import io.flaredb.shaded.jraft.entity.codec.v2.LogEntryV2CodecFactory;
import io.flaredb.shaded.jraft.option.NodeOptions;
import io.flaredb.shaded.jraft.option.RaftOptions;
import io.flaredb.shaded.jraft.storage.LogStorage;
import io.flaredb.shaded.jraft.storage.RaftMetaStorage;
import io.flaredb.shaded.jraft.storage.SnapshotStorage;
import io.flaredb.storage.raftlog.RaftLog;
import java.util.function.Consumer;

/** Supplies JRaft with the log, hard state and snapshot storage of one group. */
final class JRaftStorageFactory implements JRaftServiceFactory {
    private final RaftLog log;
    private final SnapshotManager snapshots;
    private final Consumer<Throwable> onFatal;

    JRaftStorageFactory(RaftLog log, SnapshotManager snapshots, Consumer<Throwable> onFatal) {
        this.log = log;
        this.snapshots = snapshots;
        this.onFatal = onFatal;
    }

    @Override
    public LogStorage createLogStorage(String uri, RaftOptions options) {
        return new EngineLogStorage(log, onFatal);
    }

    @Override
    public SnapshotStorage createSnapshotStorage(NodeOptions options) {
        return snapshots;
    }

    @Override
    public RaftMetaStorage createRaftMetaStorage(String uri, RaftOptions options) {
        return new EngineMetaStorage(log, onFatal);
    }

    @Override
    public LogEntryCodecFactory createLogEntryCodecFactory() {
        return LogEntryV2CodecFactory.getInstance();
    }
}
