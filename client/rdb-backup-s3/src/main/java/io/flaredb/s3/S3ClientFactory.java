package io.flaredb.s3;

import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.RequestRejectedException;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.Optional;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import software.amazon.awssdk.auth.credentials.AnonymousCredentialsProvider;
import software.amazon.awssdk.auth.credentials.DefaultCredentialsProvider;
import software.amazon.awssdk.awscore.retry.AwsRetryStrategy;
import software.amazon.awssdk.core.SdkSystemSetting;
import software.amazon.awssdk.core.checksums.RequestChecksumCalculation;
import software.amazon.awssdk.core.checksums.ResponseChecksumValidation;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.http.urlconnection.UrlConnectionHttpClient;
import software.amazon.awssdk.profiles.ProfileFileSystemSetting;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.regions.providers.AwsProfileRegionProvider;
import software.amazon.awssdk.regions.providers.AwsRegionProviderChain;
import software.amazon.awssdk.regions.providers.DefaultAwsRegionProviderChain;
import software.amazon.awssdk.regions.providers.SystemSettingsRegionProvider;
import software.amazon.awssdk.retries.api.RetryStrategy;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.S3ClientBuilder;

/** Creates an S3 client from the AWS SDK's standard environment variables and profiles. */
final class S3ClientFactory {
    /** With the SDK's backoff, the attempts span about half a minute. */
    private static final int DEFAULT_ATTEMPTS = 10;

    /** Ends an upload that the server has stopped reading. Sockets have no write timeout. */
    private static final Duration ATTEMPT_TIMEOUT = Duration.ofMinutes(5);

    private S3ClientFactory() {}

    static S3Client fromEnvironment() {
        try {
            boolean customEndpoint = hasCustomEndpoint();
            RetryStrategy retries =
                    AwsRetryStrategy.standardRetryStrategy().toBuilder()
                            .maxAttempts(
                                    SdkSystemSetting.AWS_MAX_ATTEMPTS
                                            .getIntegerValue()
                                            .orElse(DEFAULT_ATTEMPTS))
                            .build();
            return builder()
                    .region(region(customEndpoint))
                    .credentialsProvider(credentials())
                    .forcePathStyle(customEndpoint)
                    // Many other servers reject the SDK's trailing checksums and chunk signatures.
                    .requestChecksumCalculation(RequestChecksumCalculation.WHEN_REQUIRED)
                    .responseChecksumValidation(ResponseChecksumValidation.WHEN_REQUIRED)
                    .serviceConfiguration(s3 -> s3.chunkedEncodingEnabled(false))
                    .overrideConfiguration(config ->
                            config.retryStrategy(retries).apiCallAttemptTimeout(ATTEMPT_TIMEOUT))
                    .build();
        } catch (FlareDbException e) {
            throw e;
        } catch (RuntimeException e) { // the SDK has no common type for invalid settings
            throw new RequestRejectedException(
                    "the S3 settings are invalid; check AWS_ENDPOINT_URL, which must start with http:// or https://, and the other AWS_ variables: "
                            + e.getMessage(),
                    e);
        }
    }

    private static S3ClientBuilder builder() {
        UrlConnectionHttpClient.Builder http = UrlConnectionHttpClient.builder();
        String caBundle =
                System.getenv("AWS_CA_BUNDLE"); // the Java SDK ignores this standard variable
        if (caBundle != null && !caBundle.isEmpty()) {
            http.tlsTrustManagersProvider(() -> trustManagers(caBundle));
        }
        return S3Client.builder().httpClientBuilder(http);
    }

    private static TrustManager[] trustManagers(String caBundle) {
        try (InputStream in = new FileInputStream(caBundle)) {
            KeyStore trusted = KeyStore.getInstance(KeyStore.getDefaultType());
            trusted.load(null, null);
            for (Certificate ca :
                    CertificateFactory.getInstance("X.509").generateCertificates(in)) {
                trusted.setCertificateEntry("ca-" + trusted.size(), ca);
            }
            if (trusted.size() == 0) {
                throw new CertificateException("it is empty");
            }
            TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
            factory.init(trusted);
            return factory.getTrustManagers();
        } catch (IOException | GeneralSecurityException e) {
            throw new RequestRejectedException(
                    "AWS_CA_BUNDLE is \"%s\"; it must be a file of PEM certificates: %s"
                            .formatted(caBundle, e.getMessage()),
                    e);
        }
    }

    /** Only a finished client reveals the endpoint that the variables and the profile select. */
    private static boolean hasCustomEndpoint() {
        try (S3Client probe =
                builder()
                        .region(Region.US_EAST_1)
                        .credentialsProvider(AnonymousCredentialsProvider.create())
                        .build()) {
            Optional<URI> endpoint = probe.serviceClientConfiguration().endpointOverride();
            if (endpoint.isPresent() && endpoint.get().getAuthority() == null) {
                throw new IllegalArgumentException("the endpoint is " + endpoint.get());
            }
            return endpoint.isPresent();
        }
    }

    private static Region region(boolean customEndpoint) {
        if (customEndpoint) {
            return new AwsRegionProviderChain(
                            new SystemSettingsRegionProvider(),
                            new AwsProfileRegionProvider(),
                            () -> Region.US_EAST_1)
                    .getRegion();
        }
        try {
            return new DefaultAwsRegionProviderChain().getRegion();
        } catch (SdkException e) {
            throw new RequestRejectedException(
                    "no S3 region is configured; set AWS_REGION, or AWS_ENDPOINT_URL for a server other than Amazon S3",
                    e);
        }
    }

    private static DefaultCredentialsProvider credentials() {
        DefaultCredentialsProvider provider = DefaultCredentialsProvider.builder().build();
        try {
            provider.resolveCredentials();
            return provider;
        } catch (SdkException e) {
            provider.close();
            // The SDK's long message explains why a role or a profile has failed.
            boolean hasSource =
                    SdkSystemSetting.AWS_ROLE_ARN.getStringValue().isPresent()
                            || !ProfileFileSystemSetting.AWS_PROFILE
                                    .getStringValueOrThrow()
                                    .equals("default");
            throw new AccessDeniedException(
                    AccessDeniedException.Reason.UNAUTHENTICATED,
                    "found no S3 credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE"
                            + (hasSource ? ": " + e.getMessage() : ""),
                    e);
        }
    }
}
