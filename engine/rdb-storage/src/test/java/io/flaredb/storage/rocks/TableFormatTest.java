package io.flaredb.storage.rocks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.raftlog.HardState;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.rocksdb.BlockBasedTableConfig;
import org.rocksdb.EnvOptions;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.SstFileReader;
import org.rocksdb.SstFileWriter;

/** Earlier releases and the oldest supported RocksDB must read every SST file that is written. */
final class TableFormatTest extends EngineFixture {
    private static final int FOOTER_BYTES = 53;
    private static final byte XXH3 = 4;

    @Test
    void writesDataLogAndSnapshotFilesInFormat6() throws Exception {
        engine.put(Bytes.utf8("key"), Bytes.utf8("value"));
        engine.raftLogs().log(REGION).save(new HardState(1, "me"));
        reopen(); // flushes both instances
        Path exported = engine.staging("out");
        engine.exporter().export(REGION, KeyRange.ALL, exported, () -> false);

        assertFormat(DataDirectory.list(dir, "*.sst"), "LZ4");
        assertFormat(DataDirectory.list(dir.resolve("raft"), "*.sst"), "NoCompression");
        assertFormat(DataDirectory.list(exported, "*.table"), "LZ4");
    }

    /** A new table option can change the files within a format version, as these two do. */
    @ParameterizedTest
    @ValueSource(strings = {".", "raft"})
    void usesOnlyTableOptionsThatRocksDb10Reads(String instance) throws IOException {
        Path file = Collections.max(DataDirectory.list(dir.resolve(instance), "OPTIONS-*"));
        List<String> options =
                Files.readAllLines(file).stream()
                        .map(String::strip)
                        .dropWhile(line -> !line.startsWith("[TableOptions"))
                        .skip(1)
                        .takeWhile(line -> line.contains("="))
                        .toList();

        assertThat(options)
                .contains(
                        "uniform_cv_threshold=-1.000000", "separate_key_value_in_data_block=false")
                .as("after a RocksDB upgrade, check what the default of each new option writes")
                .hasSize(44);
    }

    @ParameterizedTest
    @ValueSource(strings = {"999999.sst", "raft/999999.sst"})
    void namesTheRocksDbThatIsTooOldForAFile(String name) throws Exception {
        reopen();
        engine.close();
        TableFormat.requireReadable(dir, version(10, 1, 3));
        try (EnvOptions env = new EnvOptions();
                Options options = new Options()) {
            options.setTableFormatConfig(new BlockBasedTableConfig().setFormatVersion(7));
            try (SstFileWriter writer = new SstFileWriter(env, options)) {
                writer.open(dir.resolve(name).toString());
                writer.put(new byte[1], new byte[1]);
                writer.finish();
            }
        }

        assertThatThrownBy(() -> TableFormat.requireReadable(dir, version(10, 1, 3)))
                .isInstanceOf(DataDirectoryUnusableException.class)
                .hasMessageContainingAll("RocksDB 10.1.3", "11 or newer")
                .hasMessageNotContaining("corrupt");
        TableFormat.requireReadable(dir, version(11, 0, 0));
    }

    private static RocksDB.Version version(int major, int minor, int patch) {
        return new RocksDB.Version((byte) major, (byte) minor, (byte) patch);
    }

    private static void assertFormat(List<Path> files, String compression)
            throws IOException, RocksDBException {
        assertThat(files).isNotEmpty();
        for (Path file : files) {
            ByteBuffer sst = ByteBuffer.wrap(Files.readAllBytes(file));
            sst.order(ByteOrder.LITTLE_ENDIAN);
            assertThat(sst.getInt(sst.limit() - 12)).as("version of %s", file).isEqualTo(6);
            assertThat(sst.get(sst.limit() - FOOTER_BYTES)).isEqualTo(XXH3);
            try (Options options = new Options();
                    SstFileReader reader = new SstFileReader(options)) {
                reader.open(file.toString());
                assertThat(reader.getTableProperties().getCompressionName()).isEqualTo(compression);
            }
        }
    }
}
