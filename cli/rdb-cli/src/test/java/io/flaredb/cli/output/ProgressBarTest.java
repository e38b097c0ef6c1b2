package io.flaredb.cli.output;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class ProgressBarTest {
    private final ByteArrayOutputStream printed = new ByteArrayOutputStream();
    private long seconds;

    @Test
    void showsTheRateAndTheRemainingTime() {
        ProgressBar bar = bar(true);
        seconds = 100;
        bar.update(256 << 20, 1 << 30);
        assertThat(frames())
                .containsExactly(
                        "[#####---------------] 256.0 MiB/1.0 GiB, 2.6 MiB/s, 0:05:00 left");
    }

    @Test
    void showsOnlyTheAmountAndTheRateWithoutATotal() {
        ProgressBar bar = bar(true);
        seconds = 2;
        bar.update(1024, ProgressBar.UNKNOWN_TOTAL);
        assertThat(frames()).containsExactly("1.0 KiB, 512 B/s");
    }

    @Test
    void skipsRapidUpdatesButEndsWithTheLast() {
        try (ProgressBar bar = bar(true)) {
            for (int done = 0; done <= 12; done++) {
                bar.update(done, 10);
            }
        }
        assertThat(frames())
                .containsExactly(
                        "[--------------------] 0 B/10 B", "[####################] 12 B/10 B\n");
    }

    @Test
    void disablesLineWrappingOnlyWhileItDraws() {
        bar(true).update(1, ProgressBar.UNKNOWN_TOTAL);
        assertThat(printed.toString(UTF_8)).endsWith("\u001b[?7l1 B\u001b[?7h");
    }

    @Test
    void printsNothingOutsideATerminal() {
        try (ProgressBar bar = bar(false)) {
            bar.update(1, 2);
        }
        assertThat(printed.size()).isZero();
    }

    private ProgressBar bar(boolean terminal) {
        return new ProgressBar(
                new PrintStream(printed, true, UTF_8),
                "",
                Table::size,
                terminal,
                () -> seconds * 1_000_000_000);
    }

    private List<String> frames() {
        return Stream.of(printed.toString(UTF_8).split("\r\u001b\\[K"))
                .skip(1)
                .map(frame -> frame.replaceAll("\u001b\\[\\?7[lh]", ""))
                .toList();
    }
}
