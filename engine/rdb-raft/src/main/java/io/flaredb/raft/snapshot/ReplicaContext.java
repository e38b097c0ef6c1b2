package io.flaredb.raft.snapshot;

import io.flaredb.raft.RaftOptions;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.StateMachine;
import io.flaredb.raft.transport.ConnectionPool;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.raftlog.RaftLog;
import java.util.function.Consumer;

/**
 * What the parts of one replica share.
 *
 * @param onFatal reports a failure that must terminate the process
 */
public record ReplicaContext(
        RegionId region,
        RaftPeer self,
        RaftOptions options,
        StorageEngine engine,
        StateMachine<?> machine,
        ConnectionPool connections,
        Consumer<Throwable> onFatal) {
    public RaftLog log() {
        return engine.raftLogs().log(region);
    }
}
