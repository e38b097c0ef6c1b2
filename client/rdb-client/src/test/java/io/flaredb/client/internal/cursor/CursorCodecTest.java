package io.flaredb.client.internal.cursor;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.InvalidRequestException;
import java.util.List;
import org.junit.jupiter.api.Test;

class CursorCodecTest {
    private static final KeyRange LOW = new KeyRange(Bytes.EMPTY, Bytes.utf8("m"));
    private static final KeyRange HIGH = new KeyRange(Bytes.utf8("m"), Bytes.EMPTY);
    private static final CursorState STATE =
            new CursorState(
                    -7,
                    true,
                    List.of(
                            new SubrangeState(LOW, 2, -1, 1L << 40, 3, Bytes.EMPTY),
                            new SubrangeState(HIGH, 9, 0, 17, 0, null)));

    @Test
    void roundTripsAsUrlSafeText() {
        String text = CursorCodec.encode(STATE);

        assertThat(text).matches("[A-Za-z][A-Za-z0-9_-]*");
        assertThat(CursorCodec.decode(text)).isEqualTo(STATE);
    }

    @Test
    void rejectsEveryTruncationAndEveryChangedCharacter() {
        String text = CursorCodec.encode(STATE);
        for (int i = 0; i < text.length(); i++) {
            assertMalformed(text.substring(0, i));
            for (char other : "AB_!".toCharArray()) {
                if (other != text.charAt(i)) {
                    assertMalformed(text.substring(0, i) + other + text.substring(i + 1));
                }
            }
        }
    }

    @Test
    void rejectsInconsistentContentWithAValidChecksum() {
        SubrangeState unbounded = SubrangeState.unpositioned(KeyRange.ALL, false);
        SubrangeState scanOutside = new SubrangeState(LOW, 2, 0, 1, 0, Bytes.utf8("x"));

        assertMalformed(
                CursorCodec.encode(new CursorState(1, false, List.of(unbounded, unbounded))));
        assertMalformed(CursorCodec.encode(new CursorState(1, true, List.of(scanOutside))));
        assertMalformed(CursorCodec.encode(new CursorState(1, false, List.of(unbounded))));
    }

    private static void assertMalformed(String text) {
        assertThatThrownBy(() -> CursorCodec.decode(text))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessageStartingWith("the cursor is malformed");
    }
}
