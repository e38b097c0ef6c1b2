package io.flaredb.pd.replication;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.pd.metadata.MetadataCodec;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;

class MetadataEntryTest {
    @Test
    void decodesWhatItEncodes() {
        var entry =
                new MetadataEntry(
                        7, List.of(MetadataCodec.nextPeerId(3), MetadataCodec.removedStore(2)));

        assertThat(MetadataEntry.decode(entry.encode())).isEqualTo(entry);
    }

    @Test
    void rejectsATruncatedRecord() {
        int headerBytes = new MetadataEntry(7, List.of()).encode().length;
        byte[] bytes = new MetadataEntry(7, List.of(MetadataCodec.nextPeerId(3))).encode();

        for (int size = headerBytes + 1; size < bytes.length; size++) {
            byte[] truncated = Arrays.copyOf(bytes, size);
            assertThatThrownBy(() -> MetadataEntry.decode(truncated))
                    .isInstanceOf(IllegalArgumentException.class)
                    .hasMessageContaining("truncated");
        }
    }
}
