package io.flaredb.it.console;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.Expiry;
import io.flaredb.client.auth.IssuedToken;
import java.io.IOException;
import java.time.Duration;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.openqa.selenium.Keys;

/** Leaves the console's editor in every way while it has unsaved text. */
class ConsoleDraftsIT extends ConsoleFixture {
    private static final String KEY = "app/draft";
    private static final String DRAFT = "typed with care";

    @BeforeEach
    void putKey() {
        db.cas()
                .put(
                        utf8(KEY),
                        utf8("stored"),
                        Expiry.lease(db.leases().grantUnmanaged(Duration.ofHours(1))));
    }

    @Test
    void asksBeforeEscapeOrCloseDiscardsADraft() throws IOException {
        typeDraft();
        browser.clickCorner();
        for (int i = 0;
                i < 3;
                i++) { // a page cannot cancel the repeated close requests of a dialog
            browser.sendKeys("textarea", Keys.ESCAPE);
        }
        browser.awaitText("Discard your changes?");
        browser.screenshot("discard");
        browser.press("Keep editing");
        browser.awaitValue("dialog:modal textarea", DRAFT);

        browser.press("Close");
        finishWith("Discard");
        browser.press(KEY);
        browser.awaitValue("textarea", "stored");
    }

    @Test
    void keepsADraftAcrossALinkAndBackAndStillDetectsAConflict() throws IOException {
        typeDraft();
        browser.press("lease " + stored(KEY).lease().orElseThrow().toString().substring(0, 8));
        browser.awaitText("Attached keys");
        browser.back();
        browser.awaitValue("textarea", DRAFT);

        browser.back();
        browser.awaitCount("dialog", 0);
        browser.press("Locks");
        browser.awaitText("unsaved draft of " + KEY);
        browser.screenshot("draft");
        long version = db.cas().put(utf8(KEY), utf8("theirs"));
        browser.press("Continue editing");
        browser.awaitValue("textarea", DRAFT);
        browser.awaitText("This is your unsaved draft");
        saveAnyway();
        browser.press("Continue from version " + version);
        finishWith("Save");
        assertThat(stored(KEY).value()).isEqualTo(utf8(DRAFT));
        assertThat(browser.reloadAsks()).isFalse();
    }

    @Test
    void asksBeforeAReloadAndLeavesNoDraftInTheBrowsersStorage() {
        typeDraft();
        assertThat(
                        browser.script(
                                "return JSON.stringify([localStorage, sessionStorage, history.state])"))
                .asString()
                .doesNotContain(DRAFT);
        assertThat(browser.reloadAsks()).isTrue();
    }

    @Test
    void keepsADraftForItsUserOnlyWhenTheTokenEnds() {
        IssuedToken bob = db.auth().createToken("bob");
        signIn(bob.token(), "bob");
        db.cas().put(utf8(KEY), utf8("stored"));
        typeDraft();
        db.auth().revokeToken(bob.info().id());
        browser.press("Save");
        assertThat(browser.awaitText("Sign in", "were not saved")).doesNotContain(DRAFT);

        IssuedToken alice = db.auth().createToken("alice");
        enterToken(alice.token(), "alice");
        browser.awaitValue("textarea", "stored");
        assertThat(browser.awaitText("read-only")).doesNotContain("unsaved draft", DRAFT);
        db.auth().revokeToken(alice.info().id());
        browser.press("Close");

        enterToken(db.auth().createToken("bob").token(), "bob");
        browser.press("Continue editing");
        browser.awaitValue("textarea", DRAFT);
        browser.awaitText("Saving failed");
        finishWith("Save");
        assertThat(stored(KEY).value()).isEqualTo(utf8(DRAFT));
    }

    @Test
    void tellsAFailedSaveFromOneWithAnUnknownOutcome() {
        typeDraft();
        browser.type("[name=ttl]", "2000000000");
        saveAnyway();
        browser.awaitText("Saving failed; nothing was changed");

        browser.type("[name=ttl]", Keys.BACK_SPACE.toString());
        browser.script(
                """
                const send = fetch;
                window.fetch = async (url, options) => {
                  const response = await send(url, options);
                  if (url === "api/put") throw new TypeError("the response was lost");
                  return response;
                };
                """);
        saveAnyway();
        browser.awaitText("The outcome of saving is unknown");
        browser.awaitValue("textarea", DRAFT);
    }

    private void typeDraft() {
        browser.open(url + "#keys?prefix=app/");
        browser.press(KEY);
        browser.type("textarea", DRAFT);
    }

    private void saveAnyway() {
        browser.press("Save");
        browser.press("Save anyway");
    }
}
