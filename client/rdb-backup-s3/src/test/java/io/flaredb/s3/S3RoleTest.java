package io.flaredb.s3;

import static io.flaredb.s3.FakeS3.Timing.AFTER_BODY;
import static io.flaredb.s3.S3Program.Action.WRITE;
import static io.flaredb.s3.S3Program.HOST;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.s3.FakeS3.Request;
import io.flaredb.testcerts.TestCertificates;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Assumes roles at a server that has a private CA. */
class S3RoleTest {
    private static final String ROLE = "arn:aws:iam::123456789012:role/";
    private static final String TOKEN = "token-of-the-service-account";
    private static final String KEY = "aws_access_key_id = user\naws_secret_access_key = secret\n";

    @AutoClose private final FakeS3 server;
    @AutoClose private final FakeS3 proxy;
    private final String endpoint;
    private final Path ca;
    private final Path token;
    private final S3Program program;

    S3RoleTest(@TempDir Path directory) throws IOException {
        TestCertificates certificates = new TestCertificates(directory.resolve("certs"));
        server = new FakeS3(certificates.node(List.of(HOST)));
        proxy = new FakeS3();
        endpoint = "https://" + HOST + ":" + server.port();
        ca = certificates.ca();
        token = Files.writeString(directory.resolve("token"), TOKEN);
        program = new S3Program(directory).with("AWS_MAX_ATTEMPTS", 2);
    }

    private S3Program withWebIdentity() {
        return program.with("AWS_ROLE_ARN", ROLE + "web")
                .with("AWS_WEB_IDENTITY_TOKEN_FILE", token)
                .with("AWS_CA_BUNDLE", ca);
    }

    @Test
    void exchangesATokenAtThePrivateServerWithoutARegion() throws IOException {
        server.fail(AFTER_BODY, 400, "IDPCommunicationError");

        assertThat(withWebIdentity().with("AWS_ENDPOINT_URL", endpoint).run(WRITE))
                .isEqualTo("done");
        assertThat(server.requests.getFirst().body()).contains(TOKEN);
        assertThat(server.requests.getLast().header("Authorization")).contains("Credential=web/");
    }

    @Test
    void usesNoOtherCredentialsForARoleWithoutASource() throws IOException {
        program.withConfig(
                """
                [default]
                endpoint_url = %s
                ca_bundle = %s
                role_arn = %sbackup
                aws_access_key_id = other
                aws_secret_access_key = other
                """
                        .formatted(endpoint, ca, ROLE));

        assertThat(program.run(WRITE)).contains("has a role_arn, but no source_profile");
        assertThat(server.requests).isEmpty();
    }

    @Test
    void assumesAChainOfRolesWithTheCaOfTheProfile() throws IOException {
        program.withConfig(
                """
                [default]
                endpoint_url = %s
                ca_bundle = %s
                role_arn = %3$slast
                external_id = tenant
                source_profile = web
                [profile web]
                role_arn = %3$sfirst
                web_identity_token_file = %4$s
                """
                        .formatted(endpoint, ca, ROLE, token));

        assertThat(program.run(WRITE)).isEqualTo("done");
        assertThat(server.requests).hasSize(3);
        assertThat(server.requests.get(1).body()).contains("ExternalId=tenant");
        assertThat(server.requests.get(1).header("Authorization")).contains("Credential=first/");
        assertThat(server.requests.get(2).header("Authorization")).contains("Credential=last/");
    }

    @Test
    void assumesARoleWithTheKeyOfASourceProfile() throws IOException {
        program.with("AWS_ENDPOINT_URL", endpoint)
                .with("AWS_CA_BUNDLE", ca)
                .with("AWS_PROFILE", "backup")
                .withConfig(
                        """
                        [profile backup]
                        role_arn = %sbackup
                        source_profile = default
                        [default]
                        aws_access_key_id = user
                        aws_secret_access_key = secret
                        """
                                .formatted(ROLE));

        assertThat(program.run(WRITE)).isEqualTo("done");
        assertThat(server.requests.getFirst().header("Authorization")).contains("Credential=user/");
    }

    @Test
    void assumesARoleWithTheKeyOfTheSameProfile() throws IOException {
        program.with("AWS_ENDPOINT_URL", endpoint)
                .with("AWS_CA_BUNDLE", ca)
                .withConfig(
                        "[default]\nsource_profile = default\nrole_arn = " + ROLE + "own\n" + KEY);

        assertThat(program.run(WRITE)).isEqualTo("done");
        assertThat(server.requests.getFirst().header("Authorization")).contains("Credential=user/");
        assertThat(server.requests.getLast().header("Authorization")).contains("Credential=own/");
    }

    @Test
    void namesTheByteOrderMarkOfAProfile() throws IOException {
        Path file =
                Files.writeString(token.resolveSibling("credentials"), "\uFEFF[default]\n" + KEY);

        assertThat(program.run(WRITE)).contains(file + ": ", "byte order mark");
    }

    @Test
    void namesTheFileOfAnInvalidProfile() throws IOException {
        program.withConfig("region = moon-1");

        assertThat(program.run(WRITE)).contains(token.resolveSibling("config") + ": ", "line 1");
    }

    @Test
    void ignoresAPrivateKeyInTheCaBundle() throws IOException {
        String key = "-----BEGIN EC PRIVATE KEY-----\nMAA=\n-----END EC PRIVATE KEY-----\n";
        Path bundle = Files.writeString(ca.resolveSibling("both.pem"), key + Files.readString(ca));
        withWebIdentity().with("AWS_ENDPOINT_URL", endpoint).with("AWS_CA_BUNDLE", bundle);

        assertThat(program.run(WRITE)).isEqualTo("done");
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "eu-west-1"})
    void neverSendsTheTokenForAPrivateServerToAmazon(String region) throws IOException {
        withWebIdentity().with("AWS_ENDPOINT_URL_S3", endpoint).with("HTTPS_PROXY", proxy.url());
        if (!region.isEmpty()) {
            program.with("AWS_REGION", region);
        }

        assertThat(program.run(WRITE))
                .startsWith("RequestRejectedException")
                .contains("set AWS_ENDPOINT_URL_STS");
        assertThat(proxy.requests).isEmpty();
    }

    @Test
    void reachesAmazonsStsThroughTheProxyForAnEndpointOfAmazon() throws IOException {
        withWebIdentity()
                .with(
                        "AWS_ENDPOINT_URL_S3",
                        "https://bucket.vpce-1.s3.eu-west-1.vpce.amazonaws.com")
                .with("AWS_REGION", "eu-west-1")
                .with("https_proxy", proxy.url());

        assertThat(program.run(WRITE)).contains("probably by a proxy");
        assertThat(proxy.requests)
                .extracting(Request::target)
                .containsOnly("sts.eu-west-1.amazonaws.com:443");
    }

    @Test
    void reportsARejectedTokenWithoutTheToken() throws IOException {
        server.fail(AFTER_BODY, 400, "InvalidIdentityToken");

        assertThat(withWebIdentity().with("AWS_ENDPOINT_URL", endpoint).run(WRITE))
                .startsWith("AccessDeniedException")
                .contains("InvalidIdentityToken")
                .doesNotContain(TOKEN);
    }

    @Test
    void prefersAnAccessKeyToARole() throws IOException {
        withWebIdentity().withAccessKey().with("AWS_ENDPOINT_URL_S3", endpoint);

        assertThat(program.run(WRITE)).isEqualTo("done");
        assertThat(server.requests).extracting(Request::method).containsExactly("PUT");
    }
}
