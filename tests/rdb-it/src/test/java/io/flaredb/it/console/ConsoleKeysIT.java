package io.flaredb.it.console;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.lease.LeaseId;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Searches, lists and pages through keys in the console. */
class ConsoleKeysIT extends ConsoleFixture {
    private static final String ROWS = "td a.key";

    @Test
    void showsAKeyThatContainsAScriptAsText() throws IOException {
        String markup = "<script>hacked=1</script><img src=x onerror=hacked=1>";
        browser.open(url + "#keys?prefix=xss/&follow=true");
        browser.awaitText("Waiting for a change", "No keys start with");
        db.cas().put(utf8("xss/" + markup), utf8("</textarea>" + markup));
        browser.awaitCount("a.key", 2); // the change and the listing
        browser.awaitText("xss/" + markup, "</textarea>" + markup);
        browser.screenshot("script-key");
        browser.press("xss/" + markup);
        browser.awaitCount("textarea", 1);
        browser.awaitCount("main script, main img", 0);
        assertThat(browser.script("return window.hacked")).isNull();
    }

    @Test
    void browsesKeysAsATreeWithoutTheDirectoriesThatAUserMayNotRead() throws IOException {
        Bytes binary = utf8("config/").concat(Bytes.of(new byte[] {-1, 0, '/', -2}));
        List.of(
                        utf8("config/database/url"),
                        utf8("config/database/pool"),
                        utf8("config/limits"),
                        binary)
                .forEach(key -> db.cas().put(key, utf8("{\"max\": 20}")));
        browser.open(url + "#keys");
        browser.toggle("Tree");
        browser.press("config/");
        browser.awaitTexts("td a.key", "database/", "limits", "\\xff\\x00/");
        browser.toggle("Follow live");
        browser.awaitText("Waiting for a change");
        db.cas().put(utf8("config/database/pool"), utf8("{\"max\": 50}"));
        db.cas().put(utf8("config/maintenance"), utf8("off"));
        browser.awaitCount("[title='config/maintenance']", 2); // the change and the listing
        browser.screenshot("tree");
        browser.toggle("Follow live");
        browser.press("\\xff\\x00/");
        browser.press("\\xfe");
        browser.awaitText("Key details", "Version");
        browser.press("Close");
        browser.press("CAS keys");
        browser.awaitText("app/", "secret/", "config/");

        signIn(db.auth().createToken("alice").token(), "alice");
        browser.open(url + "#keys?tree=true");
        browser.awaitTexts("td a.key", "app/");
    }

    @Test
    void searchPointsToMatchesInTheOtherKeySpace() throws IOException {
        db.raw().put(utf8("sessions/1"), utf8("ada"));

        browser.open(url + "#keys?prefix=sessions/");
        browser.awaitText("No keys start with", "There are matches among the raw keys");
        browser.screenshot("other-key-space");
        browser.press("raw keys");

        browser.awaitText("sessions/1");
    }

    @Test
    void browsesTheKeysAndLeasesOfAnEtcdKeySpace() throws IOException {
        for (int i = 10; i < 62; i++) {
            grantEtcdLease(0xa00 + i);
            putEtcdKey((i < 61 ? "/registry/" : "app/") + i, "pod " + i, 0xa0a);
        }

        browser.open(url + "#keys?prefix=/registry/");
        browser.awaitText("/registry/10", "pod 10");
        browser.screenshot("etcd-keys");
        browser.press("Next page");
        browser.awaitText("/registry/60");
        browser.press("lease a0a");
        browser.awaitText("Only the first 50 keys");
        browser.press("/registry/11");
        browser.awaitText("Mod revision", "read-only");
        browser.open(url + "#keys?space=etcd:default&tree=true");
        browser.awaitTexts("td a.key", "/", "app/");
        browser.press("/");
        browser.press("registry/");
        browser.awaitText("pod 10");
        browser.press("Next page");
        browser.awaitTexts("td a.key", "60");
        browser.open(url + "#leases?space=etcd:default");
        browser.press("Next page");
        browser.awaitText("a3c", "a3d");

        signIn(db.auth().createToken("alice").token(), "alice");
        browser.open(url + "#keys?space=etcd:default");
        assertThat(browser.awaitText("app/61")).doesNotContain("/registry/");
        browser.toggle("Tree");
        browser.awaitTexts("td a.key", "app/");
        browser.press("Leases");
        browser.awaitText("There are no leases");
        browser.open(url + "#keys?space=etcd:default&key=/registry/10");
        assertThat(browser.awaitText("denied")).doesNotContain("pod 10");
        browser.press("Close");
        browser.press("Regions");
        browser.awaitText("(etcd: default) → (end)");
    }

    @Test
    void searchLeadsFromAnyKeySpaceToThoseWithMatchesThatTheUserMayRead() {
        putEtcdKey("/pods/web", "etcd", 0);
        db.cas().put(utf8("orders/1"), utf8("cas"));
        db.raw().put(utf8("orders/2"), utf8("raw"));

        browser.open(url + "#keys");
        browser.search("/pods/");
        browser.awaitTexts(ROWS, "/pods/web");
        browser.search("orders/");
        browser.awaitTexts(".notice a", "CAS keys", "raw keys");
        browser.press("raw keys");
        browser.awaitTexts(ROWS, "orders/2");
        browser.search("/pods/");
        browser.press("keys of etcd: default");
        browser.awaitTexts(ROWS, "/pods/web");

        signIn("alice");
        browser.open(url + "#keys?space=etcd:default&prefix=orders/");
        assertThat(browser.awaitText("No keys start with", "No other key space has a match"))
                .doesNotContain("There are matches");
    }

    @Test
    void deletingTheOnlyKeyOfTheLastPageShowsThePreviousPage() {
        putKeys("last/", 100);
        for (String view : List.of("", "&tree=true")) {
            db.cas().put(utf8("last/100"), utf8("v"));
            browser.open(url + "#keys?prefix=last/&from=last/100" + view);
            browser.press(view.isEmpty() ? "last/100" : "100");
            browser.press("Delete");
            finishWith("Confirm deletion");

            browser.awaitCount("[title='last/050'], [title='last/099']", 2);
        }
    }

    @Test
    void pagesBackwardsAlsoAfterAReload() {
        putKeys("pages/", 101);
        for (String view : List.of("", "&tree=true")) {
            browser.open(url + "#keys?prefix=pages/" + view);
            browser.press("Next page");
            browser.awaitCount("[title='pages/050']", 1);
            browser.press("Next page");
            browser.awaitCount("[title='pages/100']", 1);
            browser.reload();

            browser.press("Previous page");
            browser.awaitCount("[title='pages/050'], [title='pages/099']", 2);
            browser.press("Previous page");
            browser.awaitCount("[title='pages/000']", 1);
            browser.awaitTexts(".pager > *", "Next page");
        }
    }

    @Test
    void backAfterClosingAKeyShowsThePreviousList() {
        db.cas().put(utf8("history/a"), utf8("v"));
        browser.open(url + "#keys?prefix=secret/");
        browser.search("history/");
        browser.press("history/a");
        finishWith("Close");
        browser.back();
        browser.awaitTexts(ROWS, "secret/key");
        browser.awaitCount("dialog", 0);

        browser.script("location.hash = '#keys?prefix=history/&key=history/a'");
        finishWith("Close");
        browser.awaitTexts(ROWS, "history/a");
        browser.back();
        browser.awaitTexts(ROWS, "secret/key");
        browser.awaitCount("dialog", 0);
    }

    @Test
    void keysThatDifferOnlyByASpaceAtTheEndCanBeToldApart() {
        db.cas().put(utf8("spaced/a"), utf8("plain"));
        db.cas().put(utf8("spaced/a "), utf8("padded"));
        browser.open(url + "#keys?prefix=spaced/");

        browser.press("spaced/a\\x20");
        browser.awaitValue("textarea", "padded");
    }

    @Test
    void longKeysCanBeToldApartInEveryList() throws Exception {
        String filler = "segment-".repeat(40);
        List<String> keys =
                Stream.of("a~a~1", "a~a~2", "a~b~1", "a~b~2", "a~b~~", "a~~b~")
                        .map(pattern -> "long/" + pattern.replace("~", filler))
                        .toList();
        LeaseId lease = db.leases().grantUnmanaged(Duration.ofHours(1));
        try (FlareDb holder = connectAs("root")) {
            for (String key : keys) {
                db.cas().put(utf8(key), utf8("v"), Expiry.lease(lease));
                holder.recipes().lock("locks/" + key, Duration.ofMinutes(5)).acquire();
            }
            for (String page :
                    List.of(
                            "locks",
                            "leases?id=" + lease,
                            "keys?prefix=long/&tree=true",
                            "keys?prefix=long/")) {
                browser.open(url + "#" + page);
                browser.awaitCount(ROWS, keys.size());
                assertThat(browser.unclippedTexts(ROWS))
                        .as(page)
                        .hasSameSizeAs(keys)
                        .doesNotHaveDuplicates()
                        .allSatisfy(label -> assertThat(label).hasSizeLessThan(filler.length()));
            }
            browser.screenshot("long-keys");
        }
    }

    private void putKeys(String prefix, int count) {
        for (int i = 0; i < count; i++) {
            db.cas().put(utf8(prefix + "%03d".formatted(i)), utf8("v"));
        }
    }
}
