package io.flaredb.it.released;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.process.Installation;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.command.RestoreStep;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.engine.StoreFormat;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.RocksDBException;

/** Pins the bytes of everything that a data directory stores to the number of its format. */
class StoredFormatTest {
    private static final Path RECORDED =
            Installation.root().resolve("tests/rdb-it/src/test/resources/released/encodings");

    @Test
    void encodingsAreThoseOfTheFormatVersion(@TempDir Path directory)
            throws IOException, RocksDBException {
        List<String> actual = new ArrayList<>(CommandSamples.encodings());
        actual.addAll(RecordSamples.ofStore(directory));
        actual.addAll(RecordSamples.ofPlacementDriver());
        actual.addAll(StoredSchemas.describe());
        String name = "format-" + StoreFormat.VERSION + ".txt";
        Path written =
                Files.write(Installation.root().resolve("tests/rdb-it/target/" + name), actual);

        assertThat(written)
                .as(
                        "A changed or new encoding needs a new format version and a migration; see \"Change a format\" in CONTRIBUTING.md")
                .hasSameTextualContentAs(RECORDED.resolve(name));
    }

    @Test
    void logCommandsOfEveryRecordedFormatDecode() throws IOException {
        List<String> commands = new ArrayList<>();
        try (Stream<Path> files = Files.list(RECORDED)) {
            for (Path file : files.toList()) {
                Files.readAllLines(file).stream()
                        .filter(line -> line.startsWith(CommandSamples.COMMAND))
                        .forEach(line -> commands.add(line.replace(CommandSamples.COMMAND, "")));
            }
        }

        assertThat(commands)
                .isNotEmpty()
                .allSatisfy(hex ->
                        assertThat(RaftCommandCodec.decode(HexFormat.of().parseHex(hex)))
                                .isNotNull());
    }

    @Test
    void everyKindOfCommandAndResultHasASample() {
        Stream<Class<?>> kinds =
                Stream.of(
                                RaftCommand.class,
                                Command.class,
                                CasStep.class,
                                ExpiryChange.class,
                                RestoreStep.class,
                                CommandResult.class)
                        .flatMap(StoredFormatTest::recordsOf);

        assertThat(CommandSamples.all().<Class<?>>map(Object::getClass))
                .containsAll(kinds.toList());
    }

    private static Stream<Class<?>> recordsOf(Class<?> type) {
        return type.isSealed()
                ? Arrays.stream(type.getPermittedSubclasses()).flatMap(StoredFormatTest::recordsOf)
                : Stream.of(type);
    }
}
