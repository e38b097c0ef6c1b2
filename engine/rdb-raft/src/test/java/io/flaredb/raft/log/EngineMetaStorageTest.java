package io.flaredb.raft.log;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.raft.testing.TestStore;
import io.flaredb.shaded.jraft.entity.PeerId;
import io.flaredb.shaded.jraft.option.RaftMetaStorageOptions;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.RaftLog;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class EngineMetaStorageTest {
    private static final RegionId REGION = new RegionId(1);
    private static final PeerId CANDIDATE = PeerIdCodec.of(new RaftPeer(3, 7));

    @TempDir Path dir;
    private final List<Throwable> fatal = new ArrayList<>();
    private StorageEngine engine;
    private EngineMetaStorage meta;

    @BeforeEach
    void open() {
        engine = StorageEngine.open(dir, TestStore.SMALL);
        meta = openStorage();
    }

    @AfterEach
    void close() {
        engine.close();
    }

    private EngineMetaStorage openStorage() {
        EngineMetaStorage storage = new EngineMetaStorage(log(), fatal::add);
        assertThat(storage.init(new RaftMetaStorageOptions())).isTrue();
        return storage;
    }

    private RaftLog log() {
        return engine.raftLogs().log(REGION);
    }

    @Test
    void startsWithoutTermAndVote() {
        assertThat(meta.getTerm()).isZero();
        assertThat(meta.getVotedFor().isEmpty()).isTrue();
    }

    @Test
    void persistsVoteBeforeReturning() {
        assertThat(meta.setTermAndVotedFor(5, CANDIDATE)).isTrue();
        assertThat(log().hardState()).isEqualTo(new HardState(5, "3-7:0"));
        engine.close();
        engine = StorageEngine.open(dir, TestStore.SMALL);
        meta = openStorage();
        assertThat(meta.getTerm()).isEqualTo(5);
        assertThat(meta.getVotedFor()).isEqualTo(CANDIDATE);
    }

    @Test
    void newTermClearsVote() {
        assertThat(meta.setTermAndVotedFor(5, CANDIDATE)).isTrue();
        assertThat(meta.setTermAndVotedFor(6, PeerId.emptyPeer())).isTrue();
        assertThat(openStorage().getTerm()).isEqualTo(6);
        assertThat(openStorage().getVotedFor().isEmpty()).isTrue();
    }

    @Test
    void doesNotOverwriteSuccessorStateAfterShutdown() {
        meta.shutdown();
        EngineMetaStorage next = openStorage();
        assertThat(next.setTermAndVotedFor(6, CANDIDATE)).isTrue();

        assertThatThrownBy(() -> meta.setTermAndVotedFor(5, PeerId.emptyPeer()))
                .isInstanceOf(IllegalStateException.class);

        assertThat(log().hardState()).isEqualTo(new HardState(6, "3-7:0"));
    }

    @Test
    void failedWriteReturnsFalseAndIsFatal() {
        assertThat(meta.setTermAndVotedFor(5, CANDIDATE)).isTrue();
        engine.close();
        assertThat(meta.setVotedFor(PeerId.emptyPeer())).isFalse();
        assertThat(fatal).hasSize(1);
        assertThat(meta.getTerm()).isEqualTo(5);
        assertThat(meta.getVotedFor()).isEqualTo(CANDIDATE);
    }
}
