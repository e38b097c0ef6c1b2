package io.flaredb.raft.log;

import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.shaded.jraft.core.NodeImpl;
import io.flaredb.shaded.jraft.entity.EnumOutter.ErrorType;
import io.flaredb.shaded.jraft.entity.PeerId;
import io.flaredb.shaded.jraft.error.RaftError;
import io.flaredb.shaded.jraft.error.RaftException;
import io.flaredb.shaded.jraft.option.RaftMetaStorageOptions;
import io.flaredb.shaded.jraft.storage.RaftMetaStorage;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.RaftLog;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Persists a replica's hard state (term and vote) in the storage engine. The state is durable
 * before JRaft requests or grants a vote.
 *
 * <p>A failed write stops the replica directly, because some JRaft callers ignore the return value.
 * JRaft calls this class while holding the node's lock.
 */
public final class EngineMetaStorage implements RaftMetaStorage {
    private final RaftLog log;
    private final Consumer<Throwable> onFatal;
    private HardState state = HardState.NONE;
    private @Nullable NodeImpl node;
    private volatile boolean shutDown;

    public EngineMetaStorage(RaftLog log, Consumer<Throwable> onFatal) {
        this.log = log;
        this.onFatal = onFatal;
    }

    @Override
    public boolean init(RaftMetaStorageOptions options) {
        node = options.getNode();
        state = log.hardState();
        if (!state.vote().isEmpty() && PeerIdCodec.parseCanonical(state.vote()) == null) {
            throw new DataCorruptionException("the persisted Raft vote is corrupt");
        }
        return true;
    }

    @Override
    public void shutdown() {
        shutDown = true;
    }

    @Override
    public boolean setTerm(long term) {
        return save(new HardState(term, state.vote()));
    }

    @Override
    public long getTerm() {
        return state.term();
    }

    @Override
    public boolean setVotedFor(PeerId peer) {
        return save(new HardState(state.term(), vote(peer)));
    }

    @Override
    public PeerId getVotedFor() {
        return state.vote().isEmpty()
                ? PeerId.emptyPeer()
                : PeerIdCodec.of(PeerIdCodec.parse(state.vote()));
    }

    @Override
    public boolean setTermAndVotedFor(long term, PeerId peer) {
        return save(new HardState(term, vote(peer)));
    }

    private boolean save(HardState next) {
        // A new replica of the region may already own the hard state. Throw, because JRaft may
        // ignore a false return value.
        if (shutDown) {
            throw new IllegalStateException("the replica is shut down");
        }
        try {
            log.save(next);
            state = next;
            return true;
        } catch (RuntimeException e) {
            onFatal.accept(e);
            if (node != null) {
                node.onError(
                        new RaftException(
                                ErrorType.ERROR_TYPE_META,
                                RaftError.EIO,
                                "failed to persist the term and vote: %s",
                                String.valueOf(e.getMessage())));
            }
            return false;
        }
    }

    private static String vote(PeerId peer) {
        return peer.isEmpty() ? "" : peer.toString();
    }
}
