package io.flaredb.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;

final class StorageOptionsTest {
    @Test
    void lowersDrainThresholdSoThatAStalledBufferFitsItsBudget() {
        assertThat(StorageOptions.defaults().drainThresholdBytes(8L << 30)).isEqualTo(16 << 20);
        assertThat(StorageOptions.defaults().drainThresholdBytes(24 << 20)).isEqualTo(4 << 20);
    }

    @Test
    void hasDefaults() {
        assertThat(StorageOptions.defaults())
                .isEqualTo(new StorageOptions(128 << 20, 64 << 20, 32 << 20));
    }

    @Test
    void scalesDefaultsDownOnSmallMachine() {
        assertThat(StorageOptions.ofMachine(64L << 30)).isEqualTo(StorageOptions.defaults());
        assertThat(StorageOptions.ofMachine(2L << 30)).isEqualTo(StorageOptions.defaults());
        assertThat(StorageOptions.ofMachine(508 << 20))
                .isEqualTo(new StorageOptions(16 << 20, 8 << 20, 4 << 20));
        assertThat(StorageOptions.ofThisMachine(512 << 20))
                .isEqualTo(StorageOptions.ofMachine(512 << 20));
        assertThat(StorageOptions.ofMachine(1 << 20))
                .isEqualTo(new StorageOptions(4 << 20, 2 << 20, 1 << 20));
    }

    @Test
    void errorNamesOptionValueAndValidRange() {
        assertThatThrownBy(() -> new StorageOptions(1, 0, 1 << 20))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessage(
                        "storage.block-cache-bytes is 1; it must be between 1048576 and 1099511627776");
        assertThatThrownBy(() -> new StorageOptions(1 << 20, 1, 1 << 20))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessage(
                        "storage.row-cache-bytes is 1; it must be 0 or between"
                                + " 2048 and 1099511627776");
        assertThatThrownBy(() -> new StorageOptions(1 << 20, 0, 5L << 30))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessage(
                        "storage.write-buffer-bytes is 5368709120; it must be between"
                                + " 65536 and 4294967296");
    }
}
