package io.flaredb.it.console;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.auth.Permission;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.LeaseTimeToLiveRequest;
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
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;

/**
 * A cluster with TLS and a browser, which the tests of a class share. Each test starts signed in as
 * root. The user alice may read {@code app/}, and bob may also write there.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("NullAway.Init")
@Tag("ci")
abstract class ConsoleFixture {
    Browser browser;
    FlareProcess dev;
    FlareDb db;
    TestCertificates certificates;
    String url;
    String etcdAddress;
    private String endpoints;
    private ManagedChannel etcd;
    private String rootToken;

    int nodes() {
        return 1;
    }

    @BeforeAll
    void start(@TempDir Path directory) {
        browser = new Browser();
        certificates = new TestCertificates(directory.resolve("certs"));
        var arguments =
                Stream.of(
                        "dev",
                        nodes() > 1 ? "--nodes=" + nodes() : "--pd-addr=127.0.0.1:0",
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
        endpoints = ready.after(nodes() > 1 ? "endpoints" : "pd");
        dev.awaitStderr("web console at " + url);
        db = connectAs("root");
        etcd = etcdAs("root");
        db.auth().createRole("app");
        db.auth().grant("app", Permission.READ, utf8("app/"));
        db.auth().createUser("alice", "app");
        db.auth().createRole("app-writer");
        db.auth().grant("app-writer", Permission.WRITE, utf8("app/"));
        db.auth().createUser("bob", "app", "app-writer");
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
            if (etcd != null) {
                etcd.shutdownNow();
            }
        }
    }

    FlareDb connectAs(String user) {
        return FlareDb.connect(
                endpoints,
                FlareDbOptions.defaults()
                        .withTimeout(FlareProcess.DEADLINE)
                        .withCredentials(certificates.client(user).channelCredentials()));
    }

    ManagedChannel etcdAs(String user) {
        return Grpc.newChannelBuilder(etcdAddress, certificates.client(user).channelCredentials())
                .build();
    }

    void signIn(String user) {
        signIn(db.auth().createToken(user).token(), user);
    }

    void signIn(String token, String user) {
        browser.open(url);
        browser.script("sessionStorage.clear()");
        browser.open(url);
        enterToken(token, user);
    }

    void enterToken(String token, String user) {
        browser.type("[name=token]", token);
        browser.press("Sign in");
        browser.awaitTexts(".account > span", user);
    }

    /** Presses a button of the open dialog, and waits until the dialog has closed. */
    void finishWith(String button) {
        browser.press(button);
        browser.awaitCount("dialog", 0);
    }

    VersionedValue stored(String key) {
        return db.cas().get(utf8(key)).orElseThrow();
    }

    /** Writes an etcd key. The lease 0 is none. */
    void putEtcdKey(String key, String value, long lease) {
        KVGrpc.newBlockingStub(etcd)
                .put(
                        PutRequest.newBuilder()
                                .setKey(ByteString.copyFromUtf8(key))
                                .setValue(ByteString.copyFromUtf8(value))
                                .setLease(lease)
                                .build());
    }

    void grantEtcdLease(long id) {
        grantEtcdLease(etcd, id);
    }

    static void grantEtcdLease(ManagedChannel owner, long id) {
        LeaseGrpc.newBlockingStub(owner)
                .leaseGrant(LeaseGrantRequest.newBuilder().setID(id).setTTL(3_600).build());
    }

    boolean isLiveEtcdLease(long id) {
        var request = LeaseTimeToLiveRequest.newBuilder().setID(id).build();
        return LeaseGrpc.newBlockingStub(etcd).leaseTimeToLive(request).getTTL() > 0;
    }

    /** Calls the console's API without a browser. The JSON may have single quotes. */
    HttpResponse<String> postAs(String user, String operation, String json)
            throws IOException, InterruptedException {
        try (HttpClient client =
                HttpClient.newBuilder()
                        .sslContext(certificates.client(user).load().sslContext())
                        .build()) {
            return client.send(
                    HttpRequest.newBuilder(URI.create(url + "api/" + operation))
                            .header("Content-Type", "application/json")
                            .POST(HttpRequest.BodyPublishers.ofString(json.replace('\'', '"')))
                            .build(),
                    HttpResponse.BodyHandlers.ofString());
        }
    }
}
