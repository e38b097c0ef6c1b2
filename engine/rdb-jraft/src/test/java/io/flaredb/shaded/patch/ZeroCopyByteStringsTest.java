package io.flaredb.shaded.patch;

import static io.flaredb.shaded.patch.ZeroCopyByteStrings.getByteArray;
import static io.flaredb.shaded.patch.ZeroCopyByteStrings.wrap;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;
import org.junit.jupiter.api.Test;

class ZeroCopyByteStringsTest {
    private final byte[] bytes = {1, 2, 3, 4};

    @Test
    void returnsTheWrappedArrayWithoutCopying() {
        assertThat(getByteArray(wrap(bytes))).isSameAs(bytes);
        assertThat(getByteArray(wrap(ByteBuffer.wrap(bytes)))).isSameAs(bytes);
    }

    @Test
    void copiesASliceOfAnArray() {
        assertThat(getByteArray(wrap(bytes, 0, 2))).containsExactly(1, 2);
        assertThat(getByteArray(wrap(bytes, 2, 2))).containsExactly(3, 4);
    }

    @Test
    void copiesADirectBuffer() {
        ByteBuffer direct = ByteBuffer.allocateDirect(bytes.length).put(bytes).flip();

        assertThat(getByteArray(wrap(direct))).isEqualTo(bytes);
    }

    @Test
    void joinsAllPartsOfAConcatenatedString() {
        ByteString rope = wrap(new byte[1_000]).concat(wrap(new byte[500]));

        assertThat(getByteArray(rope)).hasSize(1_500);
    }
}
