package io.flaredb.bench;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;

class DataSetTest {
    @Test
    void reducesDefaultKeyCountForLargeValuesButNotBelowInFlight() {
        assertThat(DataSet.defaultKeyCount(128, 256)).isEqualTo(100_000);
        assertThat(DataSet.defaultKeyCount(1 << 20, 256)).isEqualTo(1_024);
        assertThat(DataSet.defaultKeyCount(4 << 20, 300)).isEqualTo(300);
    }

    @Test
    void splitsKeysEvenly() {
        assertThat(DataSet.splitKeys(2_000_000_000, 4))
                .containsExactly(
                        DataSet.key(500_000_000),
                        DataSet.key(1_000_000_000),
                        DataSet.key(1_500_000_000));
        assertThat(DataSet.splitKeys(5, 1)).isEmpty();
    }

    @Test
    void rejectsMoreRegionsThanKeys() {
        assertThatThrownBy(() -> DataSet.splitKeys(3, 4))
                .hasMessage("region count is 4; it must be between 1 and the key count, 3");
    }
}
