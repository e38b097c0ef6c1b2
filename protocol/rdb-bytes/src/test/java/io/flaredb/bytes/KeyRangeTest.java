package io.flaredb.bytes;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class KeyRangeTest {
    private static final Bytes ENDS_WITH_FF = Bytes.wrap(new byte[] {1, -1});
    private static final Bytes ONLY_FF = Bytes.wrap(new byte[] {-1, -1});
    private static final List<Bytes> KEYS =
            List.of(
                    ENDS_WITH_FF,
                    Bytes.wrap(new byte[] {1, -1, -1}),
                    Bytes.wrap(new byte[] {2}),
                    Bytes.utf8("app/"),
                    Bytes.utf8("app/port"),
                    Bytes.utf8("apple"),
                    Bytes.wrap(new byte[] {-1}),
                    ONLY_FF);

    private static List<Bytes> keysStartingWith(Bytes prefix) {
        return KEYS.stream().filter(KeyRange.startingWith(prefix)::contains).toList();
    }

    @Test
    void prefixRangeContainsExactlyTheKeysWithThatPrefix() {
        assertThat(keysStartingWith(Bytes.utf8("app/"))).isEqualTo(KEYS.subList(3, 5));
        assertThat(keysStartingWith(Bytes.utf8("app"))).isEqualTo(KEYS.subList(3, 6));
        assertThat(keysStartingWith(ENDS_WITH_FF)).isEqualTo(KEYS.subList(0, 2));
        assertThat(keysStartingWith(ONLY_FF)).containsExactly(ONLY_FF);
        assertThat(keysStartingWith(Bytes.utf8("b"))).isEmpty();
        assertThat(keysStartingWith(Bytes.EMPTY)).isEqualTo(KEYS);
    }
}
