package io.flaredb.bench;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;

class DataSetTest {
    @Test
    void ofLargeValuesThereAreFewerKeysButOneForEachOperation() {
        assertThat(DataSet.usualKeys(128, 256)).isEqualTo(100_000);
        assertThat(DataSet.usualKeys(1 << 20, 256)).isEqualTo(1_024);
        assertThat(DataSet.usualKeys(4 << 20, 300)).isEqualTo(300);
    }

    @Test
    void regionsGetTheSameShareOfTheKeys() {
        assertThat(DataSet.splitKeys(2_000_000_000, 4))
                .containsExactly(
                        DataSet.key(500_000_000),
                        DataSet.key(1_000_000_000),
                        DataSet.key(1_500_000_000));
        assertThat(DataSet.splitKeys(5, 1)).isEmpty();
    }

    @Test
    void thereAreNoMoreRegionsThanKeys() {
        assertThatThrownBy(() -> DataSet.splitKeys(3, 4))
                .hasMessage("regions is 4: allowed are 1 to 3, one for each key");
    }
}
