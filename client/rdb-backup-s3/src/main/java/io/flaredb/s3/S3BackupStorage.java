package io.flaredb.s3;

import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.backup.BackupStorage;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.NoSuchFileException;
import java.util.Arrays;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.core.ResponseInputStream;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.GetObjectResponse;
import software.amazon.awssdk.services.s3.model.ListObjectsV2Response;
import software.amazon.awssdk.services.s3.model.NoSuchKeyException;
import software.amazon.awssdk.services.s3.model.S3Exception;
import software.amazon.awssdk.utils.Md5Utils;

/**
 * Stores a backup under a prefix of an S3 bucket. Thread-safe.
 *
 * <pre>{@code
 * try (S3BackupStorage monday = S3BackupStorage.open("s3://backups/monday")) {
 *     db.backups().create(monday, BackupOptions.DEFAULT);
 * }
 * }</pre>
 *
 * <p>Operations throw {@link AccessDeniedException} if the server rejects the credentials or denies
 * a permission, {@link UnavailableException} if it still fails after the retries, and {@link
 * RequestRejectedException} for other errors, such as a missing bucket.
 */
public final class S3BackupStorage implements BackupStorage, AutoCloseable {
    private final S3Client client;
    private final boolean ownsClient;
    private final S3Prefix prefix;

    private S3BackupStorage(S3Client client, boolean ownsClient, S3Prefix prefix) {
        this.client = client;
        this.ownsClient = ownsClient;
        this.prefix = prefix;
    }

    /**
     * Opens a location with the credentials, region and endpoint of the AWS SDK's standard
     * environment variables and profiles. A custom endpoint implies path-style addressing, and the
     * default region {@code us-east-1}.
     *
     * @param url {@code s3://BUCKET/PREFIX}
     * @throws io.flaredb.client.InvalidRequestException if the URL is malformed
     * @throws AccessDeniedException if there are no credentials, or STS denies the role
     * @throws UnavailableException if STS still fails after the retries
     * @throws RequestRejectedException if there is no region, or a setting is invalid
     */
    public static S3BackupStorage open(String url) {
        S3Prefix prefix = S3Prefix.parse(url);
        return new S3BackupStorage(S3ClientFactory.fromEnvironment(), true, prefix);
    }

    /**
     * Returns a location that uses the application's client, and never closes it. For a server
     * other than Amazon S3, set the client's request checksum calculation to {@code WHEN_REQUIRED}.
     * The client's retry strategy determines the attempts and the backoff.
     *
     * @throws io.flaredb.client.InvalidRequestException if the URL is malformed
     */
    public static BackupStorage of(S3Client client, String url) {
        return new S3BackupStorage(
                Objects.requireNonNull(client, "client"), false, S3Prefix.parse(url));
    }

    @Override
    public String location() {
        return prefix.toString();
    }

    @Override
    public Stream<Entry> list() {
        return Stream.iterate(listPage(null), Objects::nonNull, this::pageAfter)
                .flatMap(this::entriesOf)
                .filter(entry -> !entry.name().isEmpty()); // the marker of an empty directory
    }

    private @Nullable ListObjectsV2Response pageAfter(ListObjectsV2Response page) {
        return Boolean.TRUE.equals(page.isTruncated())
                ? listPage(Objects.requireNonNull(page.nextContinuationToken()))
                : null;
    }

    private ListObjectsV2Response listPage(@Nullable String token) {
        try {
            return client.listObjectsV2(request ->
                    request.overrideConfiguration(RetryRules.FOR_REQUEST)
                            .bucket(prefix.bucket())
                            .prefix(prefix.key(""))
                            .delimiter("/")
                            .continuationToken(token));
        } catch (SdkException e) {
            throw failure("list " + prefix, e);
        }
    }

    private Stream<Entry> entriesOf(ListObjectsV2Response page) {
        int start = prefix.key("").length();
        return Stream.concat(
                page.contents().stream()
                        .map(object -> new Entry(object.key().substring(start), object.size())),
                page.commonPrefixes().stream()
                        .map(directory -> new Entry(directory.prefix().substring(start), 0)));
    }

    @Override
    public InputStream read(String name) throws IOException {
        return new ResumingDownload(urlOf(name), RetryRules.BACKOFF, offset -> get(name, offset));
    }

    private ResponseInputStream<GetObjectResponse> get(String name, long offset)
            throws NoSuchFileException {
        try {
            return client.getObject(request ->
                    request.overrideConfiguration(RetryRules.FOR_REQUEST)
                            .bucket(prefix.bucket())
                            .key(prefix.key(name))
                            .range(offset == 0 ? null : "bytes=" + offset + "-"));
        } catch (NoSuchKeyException e) {
            throw new NoSuchFileException(urlOf(name));
        } catch (SdkException e) {
            throw failure("read " + urlOf(name), e);
        }
    }

    /**
     * Sends no condition. A server may reject a failed condition by closing the connection during a
     * large upload, and a retry could not tell that from a network error.
     */
    @Override
    public void write(String name, byte[] content) {
        try {
            put(name, content, null);
        } catch (SdkException e) {
            throw failure("write " + urlOf(name), e);
        }
    }

    /**
     * An attempt that seemed to fail may have created the object, so the rejection of a retry
     * proves nothing. The stored content then decides.
     */
    @Override
    public void create(String name, byte[] content) throws IOException {
        try {
            put(name, content, "*");
        } catch (SdkException e) {
            FlareDbException failure = failure("write " + urlOf(name), e);
            boolean exists = e instanceof S3Exception rejected && rejected.statusCode() == 412;
            boolean retried = Objects.requireNonNullElse(e.numAttempts(), 1) > 1;
            if (failure instanceof UnavailableException || !(exists || retried)) {
                throw failure;
            }
            byte[] stored;
            try (InputStream in = read(name)) {
                stored = in.readNBytes(content.length + 1);
            } catch (NoSuchFileException absent) {
                throw exists ? unconfirmed(name, "it exists, but cannot be read", absent) : failure;
            } catch (IOException | FlareDbException unreadable) {
                throw unconfirmed(name, String.valueOf(unreadable.getMessage()), unreadable);
            }
            if (!Arrays.equals(stored, content)) {
                throw new FileAlreadyExistsException(urlOf(name));
            }
        } catch (AccessDeniedException e) { // STS has denied a renewal, perhaps between attempts
            throw unconfirmed(name, e.getMessage(), e);
        }
    }

    private UnavailableException unconfirmed(String name, String reason, Exception cause) {
        return new UnavailableException(
                "cannot confirm the write of " + urlOf(name) + ": " + reason, cause);
    }

    private void put(String name, byte[] content, @Nullable String ifNoneMatch) {
        client.putObject(
                request ->
                        request.overrideConfiguration(RetryRules.FOR_REQUEST)
                                .bucket(prefix.bucket())
                                .key(prefix.key(name))
                                .ifNoneMatch(ifNoneMatch)
                                .contentMD5(Md5Utils.md5AsBase64(content)),
                RequestBody.fromContentProvider( // fromBytes would copy the array
                        () -> new ByteArrayInputStream(content),
                        content.length,
                        "application/octet-stream"));
    }

    @Override
    public void delete(String name) {
        try {
            client.deleteObject(request ->
                    request.overrideConfiguration(RetryRules.FOR_REQUEST)
                            .bucket(prefix.bucket())
                            .key(prefix.key(name)));
        } catch (SdkException e) {
            throw failure("delete " + urlOf(name), e);
        }
    }

    @Override
    public Optional<String> pathTo(BackupStorage other) {
        return other instanceof S3BackupStorage target
                        && target.prefix.bucket().equals(prefix.bucket())
                ? Optional.of(prefix.pathTo(target.prefix))
                : Optional.empty();
    }

    /** The result shares this client, and is usable until this storage is closed. */
    @Override
    public BackupStorage resolve(String relativePath) {
        return new S3BackupStorage(client, false, prefix.resolve(relativePath));
    }

    @Override
    public void close() {
        if (ownsClient) {
            client.close();
        }
    }

    private String urlOf(String name) {
        return prefix + "/" + name;
    }

    private FlareDbException failure(String action, SdkException cause) {
        return S3Errors.ofS3(action, prefix.bucket(), client.serviceClientConfiguration(), cause);
    }
}
