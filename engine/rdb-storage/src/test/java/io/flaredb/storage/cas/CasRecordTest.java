package io.flaredb.storage.cas;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.DataCorruptionException;
import java.util.HexFormat;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

final class CasRecordTest {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final Bytes VALUE = Bytes.utf8("v");

    @Test
    void recordEncodingIsStable() {
        assertThat(hex(new CasValue(2, VALUE, null))).isEqualTo("0000000000000002" + "76");
        assertThat(hex(new CasValue(2, VALUE, new KeyExpiry.Deadline(258))))
                .isEqualTo("0000000000000000" + "0000000000000002" + "010000000000000102" + "76");
        assertThat(hex(new CasValue(2, VALUE, new KeyExpiry.Attached(Bytes.wrap(new byte[16])))))
                .isEqualTo("0000000000000000" + "0000000000000002" + "02" + "00".repeat(16) + "76");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "00",
                "040000000000000001",
                "030000800001",
                "0100",
                "01ffffffffffffffff",
                "020000000000000001"
            })
    void reportsInvalidExpiryAsCorruption(String expiry) {
        byte[] stored = HexFormat.of().parseHex("0000000000000000" + "0000000000000002" + expiry);

        assertThatThrownBy(() -> CasRecord.decode(KEY, stored))
                .isInstanceOf(DataCorruptionException.class)
                .hasMessageEndingWith("has no valid expiry");
    }

    private static String hex(CasValue value) {
        return HexFormat.of().formatHex(CasRecord.encode(value));
    }
}
