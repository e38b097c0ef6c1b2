package io.flaredb.it.console;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.Expiry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.lease.LeaseId;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.openqa.selenium.Keys;

/** Creates, changes and deletes keys in the console. */
class ConsoleEditorIT extends ConsoleFixture {
    private static final String UNDO = Keys.chord(Keys.CONTROL, "z");
    private static final String END = Keys.chord(Keys.CONTROL, Keys.END);
    private static final String START = Keys.chord(Keys.CONTROL, Keys.HOME);

    @Test
    void showsAConflictAndOverwritesOnlyAfterConfirmation() throws IOException {
        Bytes key = utf8("edit");
        db.cas().put(key, utf8("first"));
        browser.open(url + "#keys?key=edit");
        browser.type("textarea", "mine");
        long version = db.cas().put(key, utf8("theirs"));
        browser.press("Save");
        browser.awaitText("Conflict: nothing was written", "theirs");
        browser.awaitCount("dialog:modal", 1);
        browser.screenshot("conflict");
        assertThat(db.cas().get(key)).contains(new VersionedValue(version, utf8("theirs")));

        browser.press("Continue from version " + version);
        browser.press("Save");
        browser.awaitCount("dialog", 0);
        assertThat(db.cas().get(key)).contains(new VersionedValue(version + 1, utf8("mine")));

        browser.press("edit");
        browser.press("Delete");
        browser.press("Confirm deletion");
        browser.awaitCount("dialog", 0);
        assertThat(db.cas().get(key)).isEmpty();
    }

    @Test
    void formatsJsonWithoutChangingItOrTheStoredBytes() throws IOException {
        Bytes key = utf8("json");
        String stored =
                "{\"b\":12345678901234567890, \"2\":1.10,\"b\":[1E400,{ }],\"s\":\"\\u0041,\\\" {\"}";
        long version = db.cas().put(key, utf8(stored));
        browser.open(url + "#keys?key=json");
        browser.awaitTexts(
                "pre.json",
                """
                {
                  "b": 12345678901234567890,
                  "2": 1.10,
                  "b": [
                    1E400,
                    {}
                  ],
                  "s": "\\u0041,\\" {"
                }\
                """);
        browser.screenshot("json");
        browser.press("Save");
        browser.awaitCount("dialog", 0);
        assertThat(db.cas().get(key)).contains(new VersionedValue(version, utf8(stored)));

        browser.open(url + "#keys?key=json");
        browser.toggle("Format JSON");
        browser.awaitCount("textarea", 1);
        assertThat(browser.script("return document.querySelector('textarea').value"))
                .isEqualTo(stored);
        browser.type("textarea", "[1,  2]");
        browser.toggle("Format JSON");
        browser.awaitTexts("pre.json", "[\n  1,\n  2\n]");
        browser.press("Save");
        browser.awaitCount("dialog", 0);
        assertThat(db.cas().get(key)).contains(new VersionedValue(version + 1, utf8("[1,  2]")));

        for (String unformatted : List.of("{\"a\":1,}", "[".repeat(5_000) + "]".repeat(5_000))) {
            db.cas().put(key, utf8(unformatted));
            browser.open(url + "#keys?key=json");
            browser.awaitCount("textarea", 1);
        }
    }

    @Test
    void editsBinaryDataInHexadecimalAndDoesNotEditATruncatedValue() {
        Bytes key = utf8("bin/é\\x41 &#").concat(Bytes.of(new byte[] {0, -1}));
        db.cas().put(key, key);
        browser.open(url + "#keys?prefix=bin/");
        browser.press("bin/é\\\\x41 &#\\x00\\xff");
        browser.sendKeys("textarea", END, " 21");
        finishWith("Save");
        assertThat(db.cas().get(key).orElseThrow().value()).isEqualTo(key.concat(utf8("!")));

        db.cas().put(utf8("large"), utf8("€".repeat(30_000)));
        browser.open(url + "#keys?key=large");
        assertThat(browser.awaitText("Only the first 64 KiB")).doesNotContain("Save");
    }

    @Test
    void writesNothingWithoutAChange() {
        for (Bytes value :
                List.of(
                        utf8("plain"),
                        utf8("a\r\nb\nc\r\n"),
                        utf8("a\nb\r"),
                        utf8("\ufeff\n€"),
                        Bytes.of(new byte[] {'a', -1}))) {
            long version = db.cas().put(utf8("same"), value);
            browser.open(url + "#keys?key=same");
            browser.sendKeys("textarea", END, "x", Keys.BACK_SPACE);
            browser.sendKeys("textarea", Keys.chord(Keys.CONTROL, "a"), Keys.DELETE, UNDO);
            browser.toggle("Hexadecimal");
            browser.toggle("Hexadecimal");
            browser.type("[name=ttl]", "0");
            finishWith("Save");
            assertThat(stored("same")).isEqualTo(new VersionedValue(version, value));
        }
    }

    @Test
    void warnsBeforeChangingTheKeyOfALockOrAnElection() throws Exception {
        try (var held = db.recipes().lock("job", Duration.ofMinutes(5)).acquire();
                var ignored = db.recipes().election("scheduler").campaign("ada")) {
            for (String key : List.of("job", "scheduler")) {
                long version = stored(key).version();
                browser.open(url + "#keys?key=" + key);
                finishWith("Save");

                browser.press(key);
                browser.press("Delete");
                browser.awaitPattern("[role=alertdialog]", "holder loses");
                browser.press("Cancel");
                browser.type("textarea", "mine");
                browser.press("Save");
                browser.awaitPattern("[role=alertdialog]", "holder loses");
                browser.screenshot("lock-warning");
                assertThat(stored(key).version()).isEqualTo(version);
            }
            assertThat(stored("job").version()).isEqualTo(held.token());
        }
    }

    @Test
    void warnsBeforeChangingARegistrationAndKeepsItsLease() {
        try (var ignored = db.recipes().register(utf8("service"), utf8("ada"))) {
            var lease = stored("service").lease();
            browser.open(url + "#keys?create=true");
            browser.type("[name=key]", "service");
            browser.type("textarea", "mine");
            browser.press("Create");
            browser.press("Continue from version " + stored("service").version());
            browser.type("[name=ttl]", "60");
            browser.press("Save");
            browser.awaitPattern("[role=alertdialog]", "registration.*detaches");
            browser.type("[name=ttl]", Keys.BACK_SPACE.toString());
            browser.press("Save");
            finishWith("Save anyway");

            assertThat(stored("service").value()).isEqualTo(utf8("mine"));
            assertThat(stored("service").lease()).isEqualTo(lease);
        }
    }

    @ParameterizedTest
    @CsvSource({"7200, PT2H", "1h, PT1H", "7d, P7D", "1h30m, PT1H30M", "' 1 H 55 min ', PT1H55M"})
    void readsTheUnitsOfATtl(String typed, Duration ttl) {
        db.cas().put(utf8("ttl"), utf8("value"));
        browser.open(url + "#keys?key=ttl");
        browser.type("[name=ttl]", typed);
        finishWith("Save");

        assertThat(stored("ttl").ttl().orElseThrow()).isBetween(ttl.dividedBy(2), ttl);
    }

    @ParameterizedTest
    @ValueSource(strings = {"1w", "500ms", "1,000", "1.5h", "1h30", "-1"})
    void doesNotSaveATtlThatItCannotRead(String typed) {
        db.cas().put(utf8("ttl"), utf8("value"));
        browser.open(url + "#keys?key=ttl");
        browser.type("[name=ttl]", typed);
        browser.press("Save");

        browser.awaitCount("[name=ttl]:user-invalid", 1);
        browser.awaitValue("[name=ttl]", typed);
        assertThat(stored("ttl").ttl()).isEmpty();
    }

    @Test
    void saysThatAKeyExpiredAndCreatesItAgainWithItsTtl() throws IOException {
        db.cas().put(utf8("ttl"), utf8("old"), Expiry.after(Duration.ofHours(1)));
        browser.open(url + "#keys?key=ttl");
        browser.type("textarea", "mine");
        // The hour passes at once, for the page and for the key.
        browser.script("const now = Date.now; Date.now = () => now() + 3_600_000");
        db.cas().delete(utf8("ttl"), stored("ttl").version());
        browser.press("Save");
        browser.awaitText("The key has expired");
        browser.screenshot("expired");
        browser.press("Continue as a new key");
        finishWith("Create");

        assertThat(stored("ttl").value()).isEqualTo(utf8("mine"));
        assertThat(stored("ttl").ttl().orElseThrow())
                .isBetween(Duration.ofMinutes(30), Duration.ofHours(1));
    }

    @Test
    void aKeyThatIsCreatedAgainKeepsItsLeaseOrTheTtlOfTheEndedLease() {
        LeaseId lease = db.leases().grantUnmanaged(Duration.ofHours(1));
        db.cas().put(utf8("leased"), utf8("old"), Expiry.lease(lease));
        browser.open(url + "#keys?key=leased");
        browser.type("textarea", "second");
        db.cas().delete(utf8("leased"), stored("leased").version());
        browser.awaitText("The key has been deleted");
        browser.press("Continue as a new key");
        finishWith("Create");
        assertThat(stored("leased").lease()).contains(lease);

        browser.press("leased");
        browser.type("textarea", "third");
        db.leases().revoke(lease);
        browser.awaitText("The key has expired");
        browser.press("Continue as a new key");
        finishWith("Create");
        assertThat(stored("leased").ttl().orElseThrow())
                .isBetween(Duration.ofMinutes(30), Duration.ofHours(1));
    }

    @Test
    void createsEditsAndDeletesARawKey() throws IOException {
        Bytes key = utf8("raw/key");
        browser.open(url + "#keys?space=raw");
        browser.press("New key");
        browser.type("[name=key]", "raw/key");
        browser.type("textarea", "first");
        finishWith("Create");
        assertThat(db.raw().get(key)).contains(utf8("first"));

        browser.press("raw/key");
        browser.type("textarea", "second");
        browser.awaitText("the last write wins");
        browser.screenshot("raw-key");
        finishWith("Save");
        assertThat(db.raw().get(key)).contains(utf8("second"));

        browser.press("New key");
        browser.type("[name=key]", "raw/key");
        browser.press("Create");
        browser.awaitText("The key already exists", "second");
        browser.press("Close");
        finishWith("Discard");

        browser.press("raw/key");
        browser.press("Delete");
        finishWith("Confirm deletion");
        assertThat(db.raw().get(key)).isEmpty();
        assertThat(db.cas().get(key)).isEmpty();
    }

    @Test
    void showsTextWithAnyLineEndsAndChangesOnlyWhatWasTyped() throws IOException {
        db.cas().put(utf8("lines"), utf8("one\r\n\ttwo\nthree\rfour\r\n"));
        browser.open(url + "#keys?prefix=lines&key=lines");
        browser.awaitValue("textarea", "one\n\ttwo\nthree\nfour\n");
        browser.screenshot("line-ends");
        browser.sendKeys("textarea", START, "zero", Keys.ENTER, END, "five");
        finishWith("Save");

        assertThat(stored("lines").value())
                .isEqualTo(utf8("zero\r\none\r\n\ttwo\nthree\rfour\r\nfive"));
    }

    @Test
    void storesPastedTextUnchanged() {
        for (String text : List.of("a\r\nb\r\n", "a\nb\n", "\ufeffa\r\n\tb\nc\r")) {
            boolean exists = db.cas().get(utf8("pasted")).isPresent();
            browser.open(url + (exists ? "#keys?key=pasted" : "#keys?prefix=pasted&create=true"));
            browser.paste("textarea", text);
            finishWith(exists ? "Save" : "Create");
            assertThat(stored("pasted").value()).isEqualTo(utf8(text));
        }

        browser.press("pasted");
        for (String shortcut : List.of("a", "x", "v", "v")) {
            browser.sendKeys("textarea", Keys.chord(Keys.CONTROL, shortcut));
        }
        finishWith("Save");
        assertThat(stored("pasted").value()).isEqualTo(utf8("\ufeffa\r\n\tb\nc\r".repeat(2)));
    }
}
