package io.flaredb.it.console;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;

/**
 * Uses the overview of three nodes, and the layout of the console. The tests share the cluster, so
 * the one that kills nodes runs last.
 */
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class ConsoleIT extends ConsoleFixture {
    @Override
    int nodes() {
        return 3;
    }

    @Test
    void showsTheCpuMemoryAndUptimeOfEachNode() {
        for (int row = 1; row <= 3; row++) {
            browser.awaitPattern(
                    "[aria-label=Nodes] tbody tr:nth-child(%d)".formatted(row),
                    "\\d (s|min) \\d+% [\\d.]+ MiB / [\\d.,]+ [MG]iB");
        }
    }

    @Test
    void chartsConflicts() throws IOException {
        await().until(() -> {
            db.cas().put(utf8("absent"), 1, utf8("conflict"));
            return db.cluster().activity(Instant.EPOCH).stream()
                    .anyMatch(sample -> sample.rates().conflictsPerSecond() > 0);
        });

        browser.open(url + "#overview");
        browser.awaitText("Conflicts");
        browser.screenshot("conflicts");
    }

    @Test
    void fitsANarrowScreen() throws IOException {
        browser.setWidth(360);
        try {
            for (String page : List.of("Regions", "Keys", "Overview")) {
                browser.open(url + "#" + page.toLowerCase(Locale.ROOT));
                browser.awaitText(page.equals("Keys") ? "app/visible" : "Reads/s");
                assertThat(
                                browser.script(
                                        "return document.documentElement.scrollWidth <= innerWidth"))
                        .as(page)
                        .isEqualTo(true);
            }
            browser.screenshot("narrow");
        } finally {
            browser.setWidth(1280);
        }
    }

    @Test
    @Order(Integer.MAX_VALUE)
    @Tag("full")
    void anOpenPageReportsEachKilledNode() throws IOException {
        browser.awaitText("The cluster is healthy", "3 of 3 nodes up");
        browser.awaitCount(".chart canvas", 3);
        kill("node-3");
        browser.awaitText("needs attention", "2 of 3 nodes up", "Disconnected", "Warning");
        browser.screenshot("degraded");
        browser.press("Regions");
        browser.awaitCount(".replica.down", 4);
        browser.awaitCount(".heat canvas", 1);
        browser.press("Keys");
        browser.awaitText("app/visible");

        db.close();
        browser.press("Overview");
        kill("node-2");
        browser.awaitText("The cluster is unavailable");
        browser.screenshot("unavailable");
        kill("node-1");
        browser.awaitText("is not responding", "The health of the cluster is unknown");
    }

    private void kill(String node) {
        String row =
                dev.stdout()
                        .lines()
                        .filter(line -> line.startsWith(node))
                        .findFirst()
                        .orElseThrow();
        ProcessHandle.of(Long.parseLong(row.split(" +")[3])).orElseThrow().destroyForcibly();
    }
}
