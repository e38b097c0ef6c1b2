package io.flaredb.storage.datadir;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.SmallDisk;
import io.flaredb.storage.StorageOptions;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The disk has 32 MiB, so the reserve is 8 MiB, the reserve file 4 MiB and the floor 1 MiB. */
final class DiskSpaceMonitorTest {
    private static final long MIB = 1 << 20;

    @TempDir Path dir;
    private SmallDisk disk;
    private DataDirectory directory;

    @BeforeEach
    void mountDisk() throws Exception {
        disk = SmallDisk.mount(dir.resolve("disk"), 32);
        directory = DataDirectory.lock(disk.path().resolve("data"));
    }

    @AfterEach
    void unmountDisk() {
        if (disk != null) { // null if the test was skipped
            directory.close();
            disk.close();
        }
    }

    @Test
    void deletesUseTheReserveDownToTheFloor() throws IOException {
        DiskSpaceMonitor space = withFreeBytes(6 * MIB);
        assertThat(space.isLow()).isTrue();
        assertThat(space.hasSpaceForReplication()).isTrue();

        space = withFreeBytes(3 * MIB);
        assertThat(space.hasSpaceForReplication()).isFalse();
        assertThat(space.tryUseReserve(100)).isTrue();
        assertThat(space.tryUseReserve(MIB)).as("large deletes").isFalse();

        assertThat(withFreeBytes(MIB / 2).tryUseReserve(100)).isFalse();
    }

    @Test
    void releasesTheReserveFileOnDemandAndRestoresIt() throws IOException {
        Path file = directory.path().resolve(ReserveFile.NAME);
        monitor().fillReserveFile();
        DiskSpaceMonitor space = withFreeBytes(0);
        assertThat(file).hasSize(4 * MIB);

        assertThat(space.tryUseReserve(100)).isTrue();
        assertThat(directory.freeBytes()).isGreaterThanOrEqualTo(MIB);
        assertThat(space.shouldFillReserveFile()).isFalse();

        withFreeBytes(0).makeRoomFor(0);
        assertThat(directory.freeBytes()).as("after the disk was filled again").isPositive();

        disk.freeSpace();
        monitor().fillReserveFile();
        assertThat(file).hasSize(4 * MIB);
    }

    @Test
    void snapshotMayUseTheReserveOnlyIfItReplacesLargerData() throws IOException {
        DiskSpaceMonitor space = withFreeBytes(4 * MIB);

        assertThatCode(() -> space.checkSpaceForSnapshot(2 * MIB, 20 * MIB))
                .doesNotThrowAnyException();
        assertThatThrownBy(() -> space.checkSpaceForSnapshot(2 * MIB, MIB))
                .isInstanceOf(NotWritableException.class);
        assertThatThrownBy(() -> space.checkSpaceForSnapshot(4 * MIB, 20 * MIB))
                .isInstanceOf(NotWritableException.class);
    }

    @Test
    void putsLeaveRoomForTheSnapshotThatFreesTheDisk() throws IOException {
        assertThat(withFreeBytes(2 * MIB).tryUseReserveForData(100)).isTrue();

        DiskSpaceMonitor space = withFreeBytes(MIB + MIB / 4);
        assertThat(space.tryUseReserveForData(100)).isFalse();
        assertThatCode(() -> space.checkSpaceForSnapshot(1_000, 20 * MIB))
                .doesNotThrowAnyException();
    }

    private DiskSpaceMonitor withFreeBytes(long bytes) throws IOException {
        disk.fillUpTo(bytes);
        return monitor();
    }

    /** Returns a new monitor, which has a current sample. */
    private DiskSpaceMonitor monitor() {
        return new DiskSpaceMonitor(directory, StorageOptions.defaults());
    }
}
