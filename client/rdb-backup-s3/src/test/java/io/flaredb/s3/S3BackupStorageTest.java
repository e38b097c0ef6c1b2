package io.flaredb.s3;

import static io.flaredb.s3.FakeS3.Timing.AFTER_BODY;
import static io.flaredb.s3.FakeS3.Timing.AFTER_STORING;
import static io.flaredb.s3.FakeS3.Timing.BEFORE_BODY;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.backup.BackupStorage;
import java.io.IOException;
import java.net.URI;
import java.nio.file.FileAlreadyExistsException;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.core.checksums.RequestChecksumCalculation;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.retries.api.BackoffStrategy;
import software.amazon.awssdk.services.s3.S3Client;

/**
 * Checks the handling of error responses. A backup deletes its data files if {@code create} fails
 * for its manifest with anything but an {@link UnavailableException}.
 */
class S3BackupStorageTest {
    private static final int ATTEMPTS = 3;
    private static final String PATH = "/bucket/b/MANIFEST";
    private static final byte[] MINE = "mine".getBytes(UTF_8);

    @AutoClose private final FakeS3 s3;
    @AutoClose private final S3Client client;
    private final BackupStorage storage;

    S3BackupStorageTest() throws IOException {
        s3 = new FakeS3();
        BackoffStrategy none = BackoffStrategy.retryImmediately();
        client =
                S3Client.builder()
                        .endpointOverride(URI.create(s3.url()))
                        .region(Region.US_EAST_1)
                        .credentialsProvider(() -> AwsBasicCredentials.create("id", "secret"))
                        .requestChecksumCalculation(RequestChecksumCalculation.WHEN_REQUIRED)
                        .serviceConfiguration(config -> config.chunkedEncodingEnabled(false))
                        .overrideConfiguration(config ->
                                config.retryStrategy(retries ->
                                        retries.maxAttempts(ATTEMPTS)
                                                .backoffStrategy(none)
                                                .throttlingBackoffStrategy(none)))
                        .build();
        storage = S3BackupStorage.of(client, "s3://bucket/b");
    }

    @ParameterizedTest
    @CsvSource({
        "409, ConditionalRequestConflict",
        "409, OperationAborted",
        "400, RequestTimeout",
        "400, BadDigest",
        "408, ''",
        "429, ''",
        "500, InternalError",
        "503, SlowDown",
        "200, InternalError",
        "200, SlowDown",
        "200, ServiceUnavailable"
    })
    void retriesATransientErrorAndThenReportsAnUnknownOutcome(int status, String code)
            throws IOException {
        s3.fail(AFTER_BODY, status, code);
        storage.create("MANIFEST", MINE);
        assertThat(s3.objects).containsEntry(PATH, "mine");

        for (int i = 0; i < ATTEMPTS; i++) {
            s3.fail(AFTER_BODY, status, code);
        }
        assertThatThrownBy(() -> storage.create("other", MINE))
                .isInstanceOf(UnavailableException.class)
                .hasMessageContaining("HTTP " + status);
    }

    @Test
    void retriesAConflictInEveryOperation() throws IOException {
        s3.fail(AFTER_BODY, 409, "OperationAborted");
        storage.write("MANIFEST", MINE);
        s3.fail(AFTER_BODY, 409, "OperationAborted");
        assertThat(storage.read("MANIFEST")).hasBinaryContent(MINE);
        s3.fail(AFTER_BODY, 409, "OperationAborted");
        storage.delete("MANIFEST");
        assertThat(s3.objects).isEmpty();
        s3.objects.put("/bucket", "<ListBucketResult/>");
        s3.fail(AFTER_BODY, 409, "OperationAborted");
        assertThat(storage.list()).isEmpty();
    }

    @Test
    void doesNotMistakeAnErrorWithTheStatus200ForAnEmptyPrefix() throws IOException {
        s3.objects.put(
                "/bucket",
                "<ListBucketResult><Contents><Key>b/a</Key><Size>1</Size></Contents></ListBucketResult>");
        s3.fail(AFTER_BODY, 200, "InternalError");

        assertThat(storage.list()).hasSize(1);
    }

    @Test
    void reportsThePermanentErrorOfALargeUploadThatIsRejectedBeforeItsBody() {
        s3.fail(BEFORE_BODY, 400, "EntityTooLarge");

        assertThatThrownBy(() -> storage.write("data", new byte[4 << 20]))
                .isInstanceOf(RequestRejectedException.class)
                .hasMessageContaining("EntityTooLarge");
        assertThat(s3.requests).hasSize(1);
    }

    @ParameterizedTest
    @CsvSource({"500, InternalError", "409, ConditionalRequestConflict"})
    void recognizesItsOwnObjectWhenTheRetryFailsTheCondition(int status, String code)
            throws IOException {
        s3.fail(AFTER_STORING, status, code);

        storage.create("MANIFEST", MINE);
    }

    @Test
    void recognizesItsOwnObjectWhenTheRetryIsDenied() throws IOException {
        s3.fail(AFTER_STORING, 500, "InternalError").fail(AFTER_BODY, 403, "AccessDenied");

        storage.create("MANIFEST", MINE);
    }

    @ParameterizedTest
    @CsvSource({"412, 403, AccessDenied", "403, 403, AccessDenied", "412, 404, NoSuchKey"})
    void reportsAnUnknownOutcomeIfItCannotReadWhatAnAttemptMayHaveStored(
            int retryStatus, int readStatus, String readCode) {
        s3.fail(AFTER_STORING, 500, "InternalError")
                .fail(AFTER_BODY, retryStatus, "")
                .fail(AFTER_BODY, readStatus, readCode);

        assertThatThrownBy(() -> storage.create("MANIFEST", MINE))
                .isInstanceOf(UnavailableException.class);
    }

    @Test
    void reportsADenialIfNoAttemptHasStoredTheObject() {
        s3.fail(AFTER_BODY, 500, "InternalError").fail(AFTER_BODY, 403, "AccessDenied");

        assertThatThrownBy(() -> storage.create("MANIFEST", MINE))
                .isInstanceOf(AccessDeniedException.class);
    }

    @Test
    void keepsTheObjectOfAWriterThatWinsAConflict() {
        s3.objects.put(PATH, "theirs");
        s3.fail(AFTER_BODY, 409, "ConditionalRequestConflict");

        assertThatThrownBy(() -> storage.create("MANIFEST", MINE))
                .isInstanceOf(FileAlreadyExistsException.class);
        assertThat(s3.objects).containsEntry(PATH, "theirs");
    }
}
