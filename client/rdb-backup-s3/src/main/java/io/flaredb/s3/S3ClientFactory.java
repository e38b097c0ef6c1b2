package io.flaredb.s3;

import io.flaredb.client.FlareDbException;
import io.flaredb.client.RequestRejectedException;
import java.net.URI;
import java.time.Duration;
import java.util.Optional;
import java.util.regex.Pattern;
import software.amazon.awssdk.auth.credentials.AnonymousCredentialsProvider;
import software.amazon.awssdk.auth.credentials.AwsCredentialsProvider;
import software.amazon.awssdk.core.checksums.RequestChecksumCalculation;
import software.amazon.awssdk.core.checksums.ResponseChecksumValidation;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.http.SdkHttpClient;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.regions.providers.AwsProfileRegionProvider;
import software.amazon.awssdk.regions.providers.AwsRegionProviderChain;
import software.amazon.awssdk.regions.providers.DefaultAwsRegionProviderChain;
import software.amazon.awssdk.regions.providers.SystemSettingsRegionProvider;
import software.amazon.awssdk.retries.api.RetryStrategy;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.sts.StsClient;

/** Creates an S3 client from the AWS SDK's standard environment variables and profiles. */
final class S3ClientFactory {
    /** Ends an upload that the server has stopped reading. Sockets have no write timeout. */
    private static final Duration ATTEMPT_TIMEOUT = Duration.ofMinutes(5);

    /** Amazon names load balancers and virtual machines in the same domain, but without "s3". */
    private static final Pattern AMAZON_S3_HOST =
            Pattern.compile(
                    "(?i)(.+\\.)?s3[\\w-]*\\.(?!.*\\belb\\.)(.+\\.)?(amazonaws\\.com(\\.cn)?|api\\.aws)\\.?");

    private final AwsSettings settings = AwsSettings.load();
    private final SdkHttpClient http = SharedHttpClients.of(settings);
    private final Optional<URI> endpoint = customEndpoint(http);
    private final Region region = region(endpoint.isPresent());

    private S3ClientFactory() {}

    static S3Client fromEnvironment() {
        try {
            return new S3ClientFactory().s3Client();
        } catch (FlareDbException e) {
            throw e;
        } catch (RuntimeException e) { // the SDK has no common type for invalid settings
            throw invalidSettings(e);
        }
    }

    /** Omits the cause, whose message can contain a URL with a password. */
    private static RequestRejectedException invalidSettings(RuntimeException cause) {
        return new RequestRejectedException(
                "the S3 settings are invalid; check AWS_ENDPOINT_URL, which must start with http:// or https://, and the other AWS_ variables: "
                        + S3Errors.withoutUserInfo(String.valueOf(cause.getMessage())));
    }

    private S3Client s3Client() {
        AwsCredentialsProvider credentials =
                new CredentialsSelector(settings, this::stsClient).select();
        RetryStrategy retries = RetryRules.strategy(settings, !CredentialsSelector.hasAccessKey());
        return S3Client.builder()
                .httpClient(http)
                .region(region)
                .credentialsProvider(credentials)
                .forcePathStyle(endpoint.isPresent())
                // Many other servers reject the SDK's trailing checksums and chunk signatures.
                .requestChecksumCalculation(RequestChecksumCalculation.WHEN_REQUIRED)
                .responseChecksumValidation(ResponseChecksumValidation.WHEN_REQUIRED)
                .serviceConfiguration(s3 ->
                        s3.chunkedEncodingEnabled(false)
                                // An error response that arrives during the body can be lost.
                                .expectContinueThresholdInBytes(0L))
                .overrideConfiguration(config ->
                        config.retryStrategy(retries).apiCallAttemptTimeout(ATTEMPT_TIMEOUT))
                .build();
    }

    /**
     * Never defaults to Amazon's STS for another S3 server, whose tokens Amazon must not receive.
     * That server is no safe default either, because the token may be valid at Amazon.
     */
    private StsClient stsClient(AwsCredentialsProvider credentials) {
        StsClient sts;
        try {
            sts =
                    StsClient.builder()
                            .httpClient(http)
                            .region(region)
                            .credentialsProvider(credentials)
                            .overrideConfiguration(config ->
                                    config.retryStrategy(RetryRules.strategy(settings, false)))
                            .build();
        } catch (RuntimeException e) {
            throw invalidSettings(e);
        }
        if (sts.serviceClientConfiguration().endpointOverride().isEmpty()
                && !endpoint.map(S3ClientFactory::isAmazonS3).orElse(true)) {
            sts.close();
            throw new RequestRejectedException(
                    "a role is configured and the S3 server is not Amazon's, but STS has no endpoint; set AWS_ENDPOINT_URL_STS to the server that issues the role's credentials");
        }
        return sts;
    }

    static boolean isAmazonS3(URI endpoint) {
        return endpoint.getHost() != null && AMAZON_S3_HOST.matcher(endpoint.getHost()).matches();
    }

    /** Only a finished client reveals the endpoint that the variables and the profile select. */
    private static Optional<URI> customEndpoint(SdkHttpClient http) {
        try (S3Client probe =
                S3Client.builder()
                        .httpClient(http)
                        .region(Region.US_EAST_1)
                        .credentialsProvider(AnonymousCredentialsProvider.create())
                        .build()) {
            Optional<URI> endpoint = probe.serviceClientConfiguration().endpointOverride();
            if (endpoint.isPresent() && endpoint.get().getAuthority() == null) {
                throw new IllegalArgumentException("the endpoint is " + endpoint.get());
            }
            return endpoint;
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
}
