package io.flaredb.server.migration;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.command.RestoreStep;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.log.RaftLogEditor;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.engine.StorageEngine;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class Format16MigrationTest {
    private static final RegionId REGION = new RegionId(1);
    private static final List<RawEntry> RECORDS =
            List.of(
                    new RawEntry(
                            Namespace.of("etcd", "n").prefix(), Bytes.wrap(new byte[1 << 20])));

    private StorageEngine engine;

    @BeforeEach
    void logRestore(@TempDir Path directory) {
        engine = StorageEngine.open(directory, new StorageOptions(8 << 20, 1 << 20, 1 << 20));
        engine.putRegion(REGION, new byte[] {1});
        new RaftLogEditor(engine, REGION)
                .forceSingleVoter(
                        new RaftPeer(1, 1),
                        1,
                        loads(false).stream().map(RaftCommandCodec::encode).toList());
    }

    @AfterEach
    void close() {
        engine.close();
    }

    @Test
    void marksTheLoadsOfARestore() {
        Format16Migration.markLogs(engine, _ -> 0);

        assertThat(loggedCommands()).isEqualTo(loads(true));
    }

    @Test
    void namesTheMissingDiskSpaceAndWritesNothing() {
        assertThatThrownBy(() -> Format16Migration.markLogs(engine, needed -> needed - (3 << 20)))
                .isInstanceOf(DataDirectoryUnusableException.class)
                .hasMessageContaining("needs 2 MiB more free disk space");

        assertThat(loggedCommands()).isEqualTo(loads(false));
    }

    private static List<RaftCommand> loads(boolean isMarked) {
        var load = new Command.Restore(1, new RestoreStep.LoadExtensions(RECORDS, isMarked));
        var id = new ClientRequestId(1, 1, 1, 1, ClientRequestId.NO_OWNER);
        return List.of(
                new RaftCommand.Stamped(1, new RaftCommand.Write(load)),
                new RaftCommand.InEpoch(1, new RaftCommand.IdempotentWrite(id, 1, load)));
    }

    private List<RaftCommand> loggedCommands() {
        List<RaftCommand> commands = new ArrayList<>();
        new RaftLogEditor(engine, REGION)
                .forEachUnapplied(stored -> commands.add(RaftCommandCodec.decode(stored)));
        return commands;
    }
}
