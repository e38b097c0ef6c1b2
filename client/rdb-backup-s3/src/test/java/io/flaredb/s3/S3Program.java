package io.flaredb.s3;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.flaredb.client.FlareDbException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import software.amazon.awssdk.awscore.exception.AwsErrorDetails;
import software.amazon.awssdk.retries.api.AcquireInitialTokenRequest;
import software.amazon.awssdk.retries.api.RefreshRetryTokenRequest;
import software.amazon.awssdk.retries.api.RetryStrategy;
import software.amazon.awssdk.retries.api.RetryToken;
import software.amazon.awssdk.retries.api.TokenAcquisitionFailedException;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.S3Exception;

/**
 * Uses S3 in a JVM of its own, because the SDK reads the environment of the process. That JVM
 * resolves only the name {@link #HOST}, so no default can reach another machine.
 */
final class S3Program {
    static final String HOST = "s3.corp.test";

    enum Action {
        /** Writes a data file. */
        WRITE,
        /** Opens a file of each backup in the longest chain, as a restore does. */
        READ_CHAIN,
        /** Prints the total backoff in seconds of each of many failing requests. */
        PRINT_BACKOFF
    }

    private final Path directory;
    private final Map<String, String> environment = new HashMap<>();

    S3Program(Path directory) {
        this.directory = directory;
        with("AWS_EC2_METADATA_DISABLED", "true");
        with("AWS_CONFIG_FILE", directory.resolve("config"));
        with("AWS_SHARED_CREDENTIALS_FILE", directory.resolve("credentials"));
    }

    S3Program with(String variable, Object value) {
        environment.put(variable, value.toString());
        return this;
    }

    S3Program withAccessKey() {
        return with("AWS_ACCESS_KEY_ID", "id").with("AWS_SECRET_ACCESS_KEY", "secret");
    }

    S3Program withConfig(String profiles) throws IOException {
        Files.writeString(directory.resolve("config"), profiles);
        return this;
    }

    /** Returns the output, which ends with "done", or with the type and message of the failure. */
    String run(Action action, String... jvmFlags) throws IOException {
        Path hosts = Files.writeString(directory.resolve("hosts"), "127.0.0.1 " + HOST);
        ProcessBuilder jvm =
                new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-XX:TieredStopAtLevel=1",
                        "-XX:+UseSerialGC",
                        "-Dslf4j.internal.verbosity=ERROR",
                        "-Djdk.net.hosts.file=" + hosts);
        jvm.command().addAll(List.of(jvmFlags));
        jvm.command().addAll(List.of(S3Program.class.getName(), action.name()));
        jvm.environment().clear();
        jvm.environment().putAll(environment);
        jvm.environment().put("CLASSPATH", System.getProperty("java.class.path"));
        try (InputStream output =
                jvm.redirectError(ProcessBuilder.Redirect.INHERIT).start().getInputStream()) {
            return new String(output.readAllBytes(), UTF_8).strip();
        }
    }

    static void main(String[] arguments) throws IOException {
        try (S3BackupStorage storage = S3BackupStorage.open("s3://bucket/b")) {
            switch (Action.valueOf(arguments[0])) {
                case WRITE -> storage.write("data", new byte[2 << 20]);
                case READ_CHAIN -> readChain(storage);
                case PRINT_BACKOFF -> printBackoff();
            }
            System.out.println("done");
        } catch (FlareDbException e) {
            System.out.println(e.getClass().getSimpleName() + ": " + e.getMessage());
        }
    }

    private static void readChain(S3BackupStorage storage) throws IOException {
        List<InputStream> files = new ArrayList<>();
        while (files.size() < 100) {
            files.add(storage.read("data"));
        }
        for (InputStream file : files) {
            file.close();
        }
    }

    private static void printBackoff() {
        try (S3Client client = S3ClientFactory.fromEnvironment()) {
            RetryStrategy retries =
                    client.serviceClientConfiguration()
                            .overrideConfiguration()
                            .retryStrategy()
                            .orElseThrow();
            for (int i = 0; i < 20; i++) {
                System.out.println(backoff(retries, 500, "InternalError").toSeconds());
                System.out.println(backoff(retries, 503, "SlowDown").toSeconds());
            }
        }
    }

    private static Duration backoff(RetryStrategy retries, int status, String code) {
        Throwable failure =
                S3Exception.builder()
                        .statusCode(status)
                        .awsErrorDetails(AwsErrorDetails.builder().errorCode(code).build())
                        .build();
        RetryToken token =
                retries.acquireInitialToken(AcquireInitialTokenRequest.create("s3")).token();
        Duration total = Duration.ZERO;
        try {
            while (true) {
                var retry =
                        retries.refreshRetryToken(
                                RefreshRetryTokenRequest.builder()
                                        .token(token)
                                        .failure(failure)
                                        .build());
                token = retry.token();
                total = total.plus(retry.delay());
            }
        } catch (TokenAcquisitionFailedException _) {
            return total;
        }
    }
}
