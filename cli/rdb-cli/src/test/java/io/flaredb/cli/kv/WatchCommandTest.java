package io.flaredb.cli.kv;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.gson.JsonParser;
import io.flaredb.cli.CliRun;
import io.flaredb.cli.FailingOutputStream;
import io.flaredb.cli.InProcessDaemon;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.client.internal.cursor.CursorCodec;
import io.flaredb.client.internal.cursor.CursorState;
import io.flaredb.client.internal.cursor.SubrangeState;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class WatchCommandTest {
    @TempDir private static Path directory;
    private static InProcessDaemon dev;

    @BeforeAll
    static void startDev() {
        dev =
                InProcessDaemon.start(
                        "dev",
                        "--data-dir=" + directory.resolve("data"),
                        "--pd-addr=127.0.0.1:0",
                        "--addr=127.0.0.1:0");
    }

    @AfterAll
    static void stopDev() throws Exception {
        assertThat(dev.stop()).isZero();
    }

    @Test
    void printsEachEventAsSoonAsItArrives() throws Exception {
        try (InProcessDaemon watch =
                InProcessDaemon.launch(
                        "watch", "live", "--endpoints", dev.ready("pd"), "--timeout=60s")) {
            await().atMost(InProcessDaemon.DEADLINE).until(() -> watch.err().contains("watching"));

            String first = put("live x");
            output("cas delete live --expect " + first);

            String expected = "put\tlive\t%s\tx\ndelete\tlive\t%s\n".formatted(first, first);
            await().atMost(InProcessDaemon.DEADLINE).until(watch::out, expected::equals);
        }
    }

    @Test
    void printsJsonWithACursorThatResumes() {
        String first = put("json/a x");
        String second = put("json/b y");

        String line = output("watch --prefix json/ --initial --count 1 -o json");

        assertThat(line)
                .isEqualTo(
                        "{\"type\":\"put\",\"key\":\"json/a\",\"version\":\"%s\",\"value\":\"x\",\"cursor\":\"%s\"}\n",
                        first, cursorIn(line));
        assertThat(output("watch --prefix json/ --count 1 --cursor " + cursorIn(line)))
                .isEqualTo("put\tjson/b\t%s\ty\n", second);
    }

    @Test
    void printsAResyncOfAPrefixWhoseEndIsNotText() {
        String version = put("ÿ x");
        CursorState state =
                CursorCodec.decode(
                        cursorIn(output("watch --prefix ÿ --initial --count 1 -o json")));
        SubrangeState ofAnotherRegion = new SubrangeState(state.range(), 99, 0, 1, 0, null);
        String cursor =
                CursorCodec.encode(
                        new CursorState(state.clusterId(), false, List.of(ofAnotherRegion)));

        assertThat(output("watch --prefix ÿ --count 2 --cursor " + cursor))
                .isEqualTo("resync\t\t\nput\tÿ\t%s\tx\n", version);
    }

    @Test
    void endsWhenStdoutIsClosed() {
        put("pipe x");

        CliRun run =
                CliRun.writingTo(
                        new FailingOutputStream("Broken pipe"),
                        Map.of(),
                        ("watch pipe --initial --timeout=60s --endpoints " + dev.ready("pd"))
                                .split(" "));

        assertThat(run.exitCode()).isEqualTo(ExitCode.BROKEN_PIPE.number());
    }

    @ParameterizedTest
    @CsvSource({
        "watch, specify a KEY or a range",
        "watch k --prefix p, KEY cannot be combined",
        "watch --from b --to a, the start must be less than the end",
        "watch k --cursor nonsense, the cursor is malformed",
        "watch k --count 0, an integer between 1"
    })
    void rejectsBadInput(String arguments, String message) {
        CliRun run = run(arguments);

        assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE.number());
        assertThat(run.err()).contains(message);
        assertThat(run.out()).isEmpty();
    }

    private static String cursorIn(String line) {
        return JsonParser.parseString(line).getAsJsonObject().get("cursor").getAsString();
    }

    private static String put(String keyAndValue) {
        return output("cas put " + keyAndValue + " --expect any").strip();
    }

    private static String output(String arguments) {
        CliRun run = run(arguments);
        assertThat(run.exitCode()).as(run.err()).isZero();
        return run.out();
    }

    private static CliRun run(String arguments) {
        return CliRun.words(arguments, "--endpoints", dev.ready("pd"), "--timeout=60s");
    }
}
