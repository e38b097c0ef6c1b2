package io.flaredb.s3;

import static io.flaredb.s3.FakeS3.Timing.BEFORE_BODY;
import static io.flaredb.s3.S3Program.Action.PRINT_BACKOFF;
import static io.flaredb.s3.S3Program.Action.READ_CHAIN;
import static io.flaredb.s3.S3Program.Action.WRITE;
import static io.flaredb.s3.S3Program.HOST;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.s3.FakeS3.Request;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Base64;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Checks the retries and the routes of a client that the environment configures. */
class S3EnvironmentTest {
    @AutoClose private final FakeS3 s3;
    @AutoClose private final FakeS3 proxy;
    private final S3Program program;

    S3EnvironmentTest(@TempDir Path directory) throws IOException {
        s3 = new FakeS3();
        proxy = new FakeS3();
        program =
                new S3Program(directory)
                        .withAccessKey()
                        .with("AWS_ENDPOINT_URL", "http://" + HOST + ":" + s3.port());
    }

    @Test
    void retriesEveryRequestForHalfAMinute() throws IOException {
        assertThat(program.run(PRINT_BACKOFF).lines().takeWhile(line -> !line.equals("done")))
                .hasSize(40)
                .allSatisfy(seconds -> assertThat(Integer.parseInt(seconds)).isBetween(30, 35));
    }

    @Test
    void takesTheNumberOfAttemptsFromTheProfile() throws IOException {
        s3.fail(BEFORE_BODY, 503, "SlowDown").fail(BEFORE_BODY, 503, "SlowDown");

        assertThat(program.withConfig("[default]\nmax_attempts = 2").run(WRITE))
                .startsWith("UnavailableException")
                .contains("SlowDown");
        assertThat(s3.requests).hasSize(2);
    }

    @Test
    void namesAnExpiredTokenThatIsRejectedBeforeTheBodyWithoutRetryingIt() throws IOException {
        s3.fail(BEFORE_BODY, 400, "ExpiredToken");

        assertThat(program.with("AWS_SESSION_TOKEN", "old").run(WRITE))
                .startsWith("AccessDeniedException")
                .contains("ExpiredToken");
    }

    @Test
    void readsTheLongestChainWithoutAskingForAProtocolUpgrade() throws IOException {
        s3.objects.put("/bucket/b/data", "content");

        assertThat(program.with("AWS_MAX_ATTEMPTS", 1).run(READ_CHAIN)).isEqualTo("done");
        // Envoy and Istio reject a request with this header.
        assertThat(s3.requests).allMatch(request -> request.header("Upgrade").isEmpty());
    }

    @Test
    void tunnelsHttpsThroughItsOwnProxyWithCredentials() throws IOException {
        String output =
                program.with("AWS_ENDPOINT_URL", "https://" + HOST + ":" + s3.port())
                        .with("AWS_MAX_ATTEMPTS", 1)
                        .with("HTTP_PROXY", s3.url())
                        .with("HTTPS_PROXY", "me:hidden%40+@127.0.0.1:" + proxy.port())
                        .run(WRITE);

        assertThat(output).contains("(HTTP 403), probably by a proxy").doesNotContain("hidden");
        assertThat(s3.requests).isEmpty();
        assertThat(proxy.requests).extracting(Request::method).containsExactly("CONNECT");
        assertThat(proxy.requests.getFirst().header("Proxy-Authorization"))
                .isEqualTo(
                        "Basic "
                                + Base64.getEncoder()
                                        .encodeToString("me:hidden@+".getBytes(UTF_8)));
    }

    @Test
    void omitsThePasswordOfAnEndpointFromAMessage() throws IOException {
        program.with("AWS_ENDPOINT_URL", "http://me:hidden@unknown.test")
                .with("AWS_MAX_ATTEMPTS", 1);

        assertThat(program.run(WRITE)).contains("http://unknown.test").doesNotContain("hidden");
    }

    @Test
    void reportsAProxyThatRejectsThePassword() throws IOException {
        proxy.fail(BEFORE_BODY, 407, "");

        assertThat(program.with("HTTP_PROXY", "me:hidden@127.0.0.1:" + proxy.port()).run(WRITE))
                .startsWith("AccessDeniedException")
                .contains("(HTTP 407), probably by a proxy");
    }

    @Test
    void bypassesTheProxyForAListedDomain() throws IOException {
        program.with("HTTP_PROXY", proxy.url()).with("NO_PROXY", "localhost, .corp.test");

        assertThat(program.run(WRITE)).isEqualTo("done");
        assertThat(proxy.requests).isEmpty();
    }

    @Test
    void usesTheProxyOfTheJvm() throws IOException {
        assertThat(
                        program.run(
                                WRITE,
                                "-Dhttp.proxyHost=127.0.0.1",
                                "-Dhttp.proxyPort=" + proxy.port()))
                .isEqualTo("done");
        assertThat(proxy.objects).containsKey("/bucket/b/data");
    }

    @Test
    void rejectsAnUnsupportedProxyWithoutItsPassword() throws IOException {
        assertThat(program.with("http_proxy", "socks5://me:hidden@127.0.0.1:1").run(WRITE))
                .startsWith("RequestRejectedException: http_proxy")
                .doesNotContain("hidden");
    }
}
