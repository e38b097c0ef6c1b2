package io.flaredb.it.process;

import static org.awaitility.Awaitility.await;

import io.flaredb.it.fault.Prerequisites;
import io.flaredb.testcerts.TestCertificates;
import io.flaredb.testlog.PortAllocator;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.core.checksums.RequestChecksumCalculation;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.s3.S3Client;

/** Runs the S3 server SeaweedFS with one bucket. A user's secret key is its name plus "-secret". */
public final class SeaweedFs implements AutoCloseable {
    public static final String BUCKET = "backups";

    private static final String USERS =
            """
            {"identities": [
              {"name": "admin", "actions": ["Admin", "Read", "List", "Write"],
               "credentials": [{"accessKey": "admin", "secretKey": "admin-secret"}]},
              {"name": "reader", "actions": ["Read", "List"],
               "credentials": [{"accessKey": "reader", "secretKey": "reader-secret"}]}]}
            """;

    private final int port = PortAllocator.port();
    private final int httpsPort = PortAllocator.port();
    private final TestCertificates.Identity identity;
    private final FlareProcess process;
    private final S3Client client;

    public SeaweedFs(Path directory) throws IOException {
        identity =
                new TestCertificates(Files.createDirectories(directory.resolve("certs")))
                        .node(List.of("localhost"));
        List<String> command =
                new ArrayList<>(
                        List.of(
                                Prerequisites.program("weed"),
                                "server",
                                "-dir=" + directory,
                                "-ip=127.0.0.1",
                                "-master.telemetry=false",
                                "-master.volumeSizeLimitMB=64",
                                "-volume.max=100",
                                "-volume.minFreeSpace=0",
                                "-s3",
                                "-s3.config="
                                        + Files.writeString(directory.resolve("s3.json"), USERS),
                                "-s3.port=" + port,
                                "-s3.port.https=" + httpsPort,
                                "-s3.cert.file=" + identity.cert(),
                                "-s3.key.file=" + identity.key(),
                                "-s3.port.grpc=" + PortAllocator.port(),
                                "-s3.port.iceberg=0"));
        for (String server : List.of("master", "volume", "filer")) {
            command.add("-%s.port=%d".formatted(server, PortAllocator.port()));
            command.add("-%s.port.grpc=%d".formatted(server, PortAllocator.port()));
        }
        process = FlareProcess.start(command, Map.of());
        client =
                S3Client.builder()
                        .endpointOverride(URI.create(endpoint()))
                        .forcePathStyle(true)
                        .requestChecksumCalculation(RequestChecksumCalculation.WHEN_REQUIRED)
                        .region(Region.US_EAST_1)
                        .credentialsProvider(
                                () -> AwsBasicCredentials.create("admin", "admin-secret"))
                        .build();
        try {
            awaitSuccess(() -> client.createBucket(request -> request.bucket(BUCKET)));
            awaitSuccess(() ->
                    client.putObject(
                            request -> request.bucket(BUCKET).key("ready"),
                            RequestBody.fromString("ready")));
        } catch (RuntimeException e) {
            close();
            throw new IllegalStateException("SeaweedFS did not start: " + process.stderr(), e);
        }
    }

    private static void awaitSuccess(Runnable request) {
        await().atMost(FlareProcess.DEADLINE).ignoreExceptions().untilAsserted(request::run);
    }

    public int port() {
        return port;
    }

    /** Has a host name, because the SDK always uses path-style addressing with an IP address. */
    public String endpoint() {
        return "http://localhost:" + port;
    }

    public String httpsEndpoint() {
        return "https://localhost:" + httpsPort;
    }

    public Path ca() {
        return identity.ca();
    }

    /** Returns a client of the user "admin". */
    public S3Client client() {
        return client;
    }

    @Override
    public void close() {
        client.close();
        process.close();
    }
}
