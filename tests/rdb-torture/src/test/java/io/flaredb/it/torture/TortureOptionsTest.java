package io.flaredb.it.torture;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.it.torture.nemesis.FaultType;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class TortureOptionsTest {
    @Test
    void derivesReadModeFromSeed() {
        assertThat(reads(1)).isEqualTo(reads(1));
        assertThat(IntStream.range(0, 20).mapToObj(TortureOptionsTest::reads))
                .contains("read-index", "lease");
    }

    @Test
    void usesExplicitReadMode() {
        for (String reads : List.of("read-index", "lease")) {
            assertThat(parse("--seed", "1", "--read-mode", reads).readMode()).isEqualTo(reads);
        }
        assertRejected("read-index", "--read-mode", "stale");
    }

    @Test
    void rejectsRunsThatExceedMemory() {
        assertRejected("between 1 and 2", "--rate", "20000", "--minutes", "3");
        assertRejected("minutes", "--minutes", "200000000000000000");
        assertRejected("servers", "--servers", "4294967299"); // would be 3 if truncated to an int
    }

    @Test
    void rotatesCredentialsOnlyWithTls() {
        assertThat(parse("--faults", "all").faults()).doesNotContain(FaultType.ROTATE);
        assertThat(parse("--tls", "--faults", "all").faults()).contains(FaultType.ROTATE);
        assertRejected("rotate needs --tls", "--faults", "kill,rotate");
    }

    private static String reads(long seed) {
        return parse("--seed", Long.toString(seed)).readMode();
    }

    private static void assertRejected(String message, String... arguments) {
        assertThatThrownBy(() -> parse(arguments))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining(message);
    }

    private static TortureOptions parse(String... arguments) {
        List<String> all = new ArrayList<>(List.of("--faults", "kill"));
        all.addAll(List.of(arguments));
        return TortureOptions.parse(all);
    }
}
