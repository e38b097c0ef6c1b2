package io.flaredb.it.console;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.auth.IssuedToken;
import io.flaredb.client.auth.Permission;
import io.flaredb.client.recipe.DistributedLock;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.testcerts.TestCertificates;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Base64;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.TempDir;

/**
 * Uses the console of three nodes with TLS. The tests share the cluster, so the one that kills
 * nodes runs last.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@SuppressWarnings("NullAway.Init")
@Tag("ci")
class ConsoleIT {
    private Browser browser;
    private FlareProcess dev;
    private FlareDb db;
    private TestCertificates certificates;
    private String url;
    private String etcdAddress;
    private String rootToken;

    @BeforeAll
    void start(@TempDir Path directory) {
        browser = new Browser();
        certificates = new TestCertificates(directory.resolve("certs"));
        var arguments =
                Stream.of(
                        "dev",
                        "--nodes=3",
                        "--data-dir=" + directory.resolve("data"),
                        "--addr=127.0.0.1:0",
                        "--http-addr=127.0.0.1:0",
                        "--etcd-addr=127.0.0.1:0",
                        "--initial-regions=app/m,secret/boundary");
        dev =
                FlareProcess.flaredb(
                        Stream.concat(arguments, certificates.node().flags().stream())
                                .toArray(String[]::new));
        var ready = dev.awaitReady();
        url = "https://" + ready.after("http").split(",")[0] + "/";
        etcdAddress = ready.after("etcd").split(",")[0];
        dev.awaitStderr("web console at " + url);
        db =
                FlareDb.connect(
                        ready.after("endpoints"),
                        FlareDbOptions.defaults()
                                .withTimeout(FlareProcess.DEADLINE)
                                .withCredentials(certificates.client("root").channelCredentials()));
        db.auth().createRole("app");
        db.auth().grant("app", Permission.READ, utf8("app/"));
        db.auth().createUser("alice", "app");
        rootToken = db.auth().createToken("root").token();
        db.cas().put(utf8("app/visible"), utf8("public"));
        db.cas().put(utf8("secret/key"), utf8("secret value"));
    }

    @BeforeEach
    void signInAsRoot() {
        signIn(rootToken, "root");
    }

    @AfterEach
    void hasNoScriptErrors() {
        assertThat(browser.errors()).isEmpty();
    }

    @AfterAll
    void stop() {
        try (var ignored = browser;
                var ignored2 = dev;
                var ignored3 = db) { // closes those that have started
        }
    }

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
    void savesBinaryDataUnchangedAndDoesNotEditATruncatedValue() {
        Bytes key = utf8("bin/é\\x41 &#").concat(Bytes.of(new byte[] {0, -1}));
        for (Bytes value : List.of(key, utf8("a\r\nb"), utf8("\ufeff\n€"))) {
            long version = db.cas().put(key, value);
            browser.open(url + "#keys?prefix=bin/");
            browser.press("bin/é\\\\x41 &#\\x00\\xff");
            browser.press("Save");
            browser.awaitCount("dialog", 0);
            assertThat(db.cas().get(key)).contains(new VersionedValue(version + 1, value));
        }

        db.cas().put(utf8("large"), utf8("€".repeat(30_000)));
        browser.open(url + "#keys?key=large");
        assertThat(browser.awaitText("Only the first 64 KiB")).doesNotContain("Save");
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
        assertThat(db.cas().get(key)).contains(new VersionedValue(version + 1, utf8(stored)));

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
        assertThat(db.cas().get(key)).contains(new VersionedValue(version + 2, utf8("[1,  2]")));

        for (String unformatted : List.of("{\"a\":1,}", "[".repeat(5_000) + "]".repeat(5_000))) {
            db.cas().put(key, utf8(unformatted));
            browser.open(url + "#keys?key=json");
            browser.awaitCount("textarea", 1);
        }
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
    void showsTheCpuMemoryAndUptimeOfEachNode() {
        for (int row = 1; row <= 3; row++) {
            browser.awaitPattern(
                    "[aria-label=Nodes] tbody tr:nth-child(%d)".formatted(row),
                    "\\d (s|min) \\d+% [\\d.]+ MiB / [\\d.,]+ [MG]iB");
        }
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
    void showsTheHolderOfALockItsWaiterAndItsLease() throws Exception {
        DistributedLock lock = db.recipes().lock("locks/job", Duration.ofMinutes(5));
        try (var ignored = lock.acquire()) {
            var waiter = lock.async().acquire();
            browser.press("Locks");
            browser.awaitCount("td li", 1);
            browser.awaitText("locks/job", ProcessHandle.current().pid() + "@");
            browser.press("Leases");
            browser.press(
                    db.cas().get(utf8("locks/job")).orElseThrow().lease().orElseThrow().toString());
            browser.awaitText("Attached keys", "locks/job");
            waiter.cancel(false);
        }
    }

    @Test
    void browsesTheKeysAndLeasesOfAnEtcdKeySpace() throws IOException {
        ManagedChannel etcd =
                Grpc.newChannelBuilder(
                                etcdAddress, certificates.client("root").channelCredentials())
                        .build();
        try {
            for (int i = 10; i < 62; i++) {
                LeaseGrpc.newBlockingStub(etcd)
                        .leaseGrant(
                                LeaseGrantRequest.newBuilder()
                                        .setID(0xa00 + i)
                                        .setTTL(600)
                                        .build());
                KVGrpc.newBlockingStub(etcd)
                        .put(
                                PutRequest.newBuilder()
                                        .setKey(
                                                ByteString.copyFromUtf8(
                                                        (i < 61 ? "/registry/" : "app/") + i))
                                        .setValue(ByteString.copyFromUtf8("pod " + i))
                                        .setLease(0xa0a)
                                        .build());
            }
        } finally {
            etcd.shutdownNow();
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
    void theApiEnforcesThePermissionsOfAClientCertificate() throws Exception {
        try (HttpClient alice =
                HttpClient.newBuilder()
                        .sslContext(certificates.client("alice").load().sslContext())
                        .build()) {
            assertThat(post(alice, "get", "app/visible").statusCode()).isEqualTo(200);
            assertThat(post(alice, "put", "app/visible").statusCode()).isEqualTo(403);
            for (String operation : List.of("get", "put", "delete", "leases")) {
                var response = post(alice, operation, "secret/key");
                assertThat(response.statusCode()).as(operation).isEqualTo(403);
                assertThat(response.body()).contains("alice");
            }
        }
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

    private void signIn(String token, String user) {
        browser.open(url);
        browser.script("sessionStorage.clear()");
        browser.open(url);
        browser.type("[name=token]", token);
        browser.press("Sign in");
        browser.awaitText(user, "Sign out");
    }

    private HttpResponse<String> post(HttpClient client, String operation, String key)
            throws IOException, InterruptedException {
        String body =
                "{\"key\":\"%s\",\"version\":\"1\",\"value\":\"\"}"
                        .formatted(Base64.getEncoder().encodeToString(utf8(key).toByteArray()));
        return client.send(
                HttpRequest.newBuilder(URI.create(url + "api/" + operation))
                        .header("Content-Type", "application/json")
                        .POST(HttpRequest.BodyPublishers.ofString(body))
                        .build(),
                HttpResponse.BodyHandlers.ofString());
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
