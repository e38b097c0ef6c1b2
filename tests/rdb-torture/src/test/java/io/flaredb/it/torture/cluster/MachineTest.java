package io.flaredb.it.torture.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.process.Node;
import io.flaredb.it.process.NodeSpec;
import io.flaredb.it.torture.cluster.Machine.Hardware;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MachineTest {
    @TempDir Path directory;

    private Path file = Path.of("");

    @BeforeEach
    void createFile() throws IOException {
        file =
                Files.createFile(
                        Files.createDirectory(directory.resolve("data")).resolve("000001.sst"));
    }

    @Test
    void mayExitWhileCorruptFileExists() throws IOException {
        Machine machine = machine();

        machine.markCorrupt(file);
        machine.markRecovered();
        assertThat(machine.mayExit()).as("corruption is not detected yet").isTrue();

        Files.delete(file);
        assertThat(machine.mayExit()).isFalse();
    }

    @Test
    void mayNotExitAfterCorruptDataIsWiped() throws IOException {
        Machine machine = machine();
        machine.markCorrupt(file);

        machine.wipe();
        Files.createFile(file); // a new file reuses the name

        assertThat(machine.mayExit()).isFalse();
    }

    private Machine machine() {
        Node node =
                new Node(
                        "server",
                        NodeSpec.local(directory.resolve("data")),
                        List.of("server"),
                        directory.resolve("log"));
        return new Machine(
                0,
                node,
                new Hardware(
                        Optional.empty(), Optional.empty(), Optional.empty(), Optional.empty()));
    }
}
