package io.flaredb.cli.output;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class JsonFormatTest {
    record Sample(Uint64 clusterId, long sizeBytes, Bytes startKey, @Nullable Uint64 leaderStore) {}

    @Test
    void writesIdsAsUnsignedStringsAndSizesAsNumbers() {
        Sample sample = new Sample(new Uint64(-1), 7, Bytes.utf8("<"), null);
        assertThat(new JsonFormat(Encoding.HEX).format(sample))
                .isEqualTo(
                        "{\"cluster_id\":\"18446744073709551615\",\"size_bytes\":7,\"start_key\":\"3c\",\"leader_store\":null}");
    }
}
