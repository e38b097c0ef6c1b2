package io.flaredb.it.console;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.auth.IssuedToken;
import java.io.IOException;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Signs in to the console, and checks what a user may see and change. */
class ConsoleAccessIT extends ConsoleFixture {
    @Test
    void aUserSeesNothingOutsideItsPrefix() throws Exception {
        IssuedToken token = db.auth().createToken("alice");
        db.raw().put(utf8("secret/raw"), utf8("secret"));
        try (var ignored = db.recipes().lock("secret/lock", Duration.ofMinutes(5)).acquire()) {
            signIn(token.token(), "alice");
            Map.of(
                            "overview",
                            "Recent events",
                            "regions",
                            "app/m → (hidden)",
                            "keys",
                            "app/visible",
                            "keys?space=raw",
                            "There are no raw keys",
                            "locks",
                            "No locks are held",
                            "leases",
                            "Only administrators")
                    .forEach((page, text) -> {
                        browser.open(url + "#" + page);
                        assertThat(browser.awaitText(text)).doesNotContain("secret");
                    });
        }

        browser.open(url + "#keys?follow=true");
        browser.awaitText("Waiting for a change");
        db.cas()
                .put(
                        utf8("secret/a"),
                        utf8("secret")); // in the same region as the next key, so it would
        // arrive first
        db.cas().put(utf8("app/z"), utf8("public"));
        browser.awaitCount("[aria-label=Changes] [title='app/z']", 1);
        assertThat(browser.awaitText("app/z")).doesNotContain("secret");
        browser.screenshot("restricted-user");

        db.auth().revokeToken(token.info().id());
        assertThat(browser.awaitText("Sign in", "revoked")).doesNotContain("app/visible");
    }

    @Test
    void aBrowserWithAClientCertificateNeedsNoToken(@TempDir Path home) throws Exception {
        try (var bob = Browser.withCertificate(certificates.client("bob"), url, home)) {
            bob.open(url + "#keys");
            assertThat(bob.awaitText("Only the keys that bob may read", "app/visible"))
                    .doesNotContain("secret", "Sign in", "Sign out");
            bob.press("New key");
            bob.type("[name=key]", "app/by-certificate");
            bob.type("textarea", "written");
            bob.press("Create");
            bob.awaitCount("dialog", 0);
            assertThat(stored("app/by-certificate").value()).isEqualTo(utf8("written"));
            assertThat(bob.errors()).isEmpty();
        }
    }

    @Test
    void theApiEnforcesThePermissionsOfAClientCertificate() throws Exception {
        for (boolean raw : List.of(false, true)) {
            assertThat(post("get", raw, "app/visible").statusCode()).isEqualTo(200);
            assertThat(post("put", raw, "app/visible").statusCode()).isEqualTo(403);
            for (String operation : List.of("get", "put", "delete", "leases")) {
                var response = post(operation, raw, "secret/key");
                assertThat(response.statusCode()).as(operation).isEqualTo(403);
                assertThat(response.body()).contains("alice");
            }
        }
    }

    private HttpResponse<String> post(String operation, boolean raw, String key)
            throws IOException, InterruptedException {
        return postAs(
                "alice",
                operation,
                "{'raw':%b,'key':'%s','version':'1','value':''}"
                        .formatted(
                                raw, Base64.getEncoder().encodeToString(utf8(key).toByteArray())));
    }
}
