package io.flaredb.server.checkpoint;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.Empty;
import io.flaredb.proto.pd.LogPosition;
import io.flaredb.proto.pd.PdCheckpoint;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.storage.DataCorruptionException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CheckpointFileTest {
    private static final PdCheckpoint SECOND =
            PdCheckpoint.newBuilder().setGeneration(2).setNextPeerId(9).build();

    @TempDir Path directory;

    @Test
    void acceptsEachGenerationOnceAndIgnoresLowerOnesAfterARestart() {
        try (CheckpointFile file = open()) {
            assertThat(file.startGeneration(SECOND)).isTrue();
        }
        try (CheckpointFile file = open()) {
            file.update(PdCheckpoint.newBuilder().setGeneration(1).setNextPeerId(99).build());

            assertThat(file.latest()).isEqualTo(SECOND);
            assertThat(file.startGeneration(SECOND)).isFalse();
        }
    }

    @Test
    void savesBansAndLogPositionsImmediately() {
        LogPosition position = LogPosition.newBuilder().setPosition(50).build();
        try (CheckpointFile file = open()) {
            file.startGeneration(SECOND);

            assertThat(file.needsSave(SECOND.toBuilder().addLostStoreIds(3).build())).isTrue();
            assertThat(file.needsSave(SECOND.toBuilder().putLogPositions(1, position).build()))
                    .isTrue();
            assertThat(file.needsSave(SECOND.toBuilder().setTimestampBound(1).build())).isFalse();
        }
    }

    @Test
    void readsTheLogPositionsOfFormat16() throws IOException {
        // log_positions = {1: 50, 2: 300}, as a map<uint64, uint64>
        byte[] positions = HexFormat.of().parseHex("420408011032" + "4205080210ac02");
        new ChecksummedFile(directory, CheckpointFile.NAME, () -> {})
                .write(
                        Empty.parseFrom(
                                SECOND.toByteString().concat(ByteString.copyFrom(positions))));

        try (CheckpointFile file = open()) {
            assertThat(file.latest())
                    .isEqualTo(
                            SECOND.toBuilder()
                                    .putLogPositions(
                                            1, LogPosition.newBuilder().setPosition(50).build())
                                    .putLogPositions(
                                            2, LogPosition.newBuilder().setPosition(300).build())
                                    .build());
        }
    }

    @Test
    void detectsCorruption() throws IOException {
        try (CheckpointFile file = open()) {
            file.startGeneration(SECOND);
        }
        Path path = directory.resolve(CheckpointFile.NAME);
        byte[] content = Files.readAllBytes(path);
        content[content.length - 1] ^= 1;
        Files.write(path, content);

        assertThatThrownBy(this::open).isInstanceOf(DataCorruptionException.class);
    }

    private CheckpointFile open() {
        return new CheckpointFile(TaskScheduler.SYSTEM, directory, () -> {});
    }
}
