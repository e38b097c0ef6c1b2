package io.flaredb.bytes;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class BytesTest {
    @Test
    void concatenatesAndSlices() {
        Bytes joined = Bytes.utf8("ab").concat(Bytes.EMPTY).concat(Bytes.utf8("cd"));

        assertThat(joined.utf8()).isEqualTo("abcd");
        assertThat(joined.slice(1, 3).utf8()).isEqualTo("bc");
        assertThat(joined.slice(3).utf8()).isEqualTo("d");
        assertThat(joined.slice(4)).isEqualTo(Bytes.EMPTY);
    }

    @ParameterizedTest
    @CsvSource({"-1, 1", "2, 1", "0, 3"})
    void rejectsASliceOutsideTheBytes(int from, int to) {
        assertThatThrownBy(() -> Bytes.utf8("ab").slice(from, to))
                .isInstanceOf(IndexOutOfBoundsException.class);
    }

    @ParameterizedTest
    @CsvSource({"'', true", "a, true", "ab, true", "abc, false", "b, false"})
    void startsOnlyWithItsPrefixes(String prefix, boolean expected) {
        assertThat(Bytes.utf8("ab").startsWith(Bytes.utf8(prefix))).isEqualTo(expected);
    }
}
