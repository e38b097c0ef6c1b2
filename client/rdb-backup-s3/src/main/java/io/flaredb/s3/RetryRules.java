package io.flaredb.s3;

import java.time.Duration;
import java.util.Set;
import software.amazon.awssdk.awscore.AwsRequestOverrideConfiguration;
import software.amazon.awssdk.awscore.exception.AwsServiceException;
import software.amazon.awssdk.awscore.retry.AwsRetryStrategy;
import software.amazon.awssdk.core.SdkServiceClientConfiguration;
import software.amazon.awssdk.core.SdkSystemSetting;
import software.amazon.awssdk.core.client.config.ClientOverrideConfiguration;
import software.amazon.awssdk.profiles.ProfileProperty;
import software.amazon.awssdk.retries.api.BackoffStrategy;
import software.amazon.awssdk.retries.api.RetryStrategy;

/** Decides which failed requests to S3 and STS are retried, and for how long. */
final class RetryRules {
    static final int DEFAULT_ATTEMPTS = 10;

    /**
     * The default attempts span 32 s. Jitter would end some of them much sooner, and has no use: a
     * backup sends one request at a time.
     */
    static final BackoffStrategy BACKOFF =
            BackoffStrategy.exponentialDelayWithoutJitter(
                    Duration.ofMillis(250), Duration.ofSeconds(6));

    /** Makes a request retry all transient errors, also on the client of an application. */
    static final AwsRequestOverrideConfiguration FOR_REQUEST =
            AwsRequestOverrideConfiguration.builder()
                    .addPlugin(RetryRules::addTransientErrors)
                    .build();

    private static final Set<Integer> TRANSIENT_STATUSES = Set.of(408, 429, 500, 502, 503, 504);

    /**
     * These arrive with the status 400 or 409, or in the body of a response with the status 200.
     */
    private static final Set<String> TRANSIENT_CODES =
            Set.of(
                    "BadDigest",
                    "ConditionalRequestConflict",
                    "IDPCommunicationError",
                    "InternalError",
                    "OperationAborted",
                    "PriorRequestNotComplete",
                    "RequestTimeout",
                    "ServiceUnavailable");

    private RetryRules() {}

    /**
     * Returns the strategy of a new client.
     *
     * @param renewsCredentials whether a retry can replace an expired token
     */
    static RetryStrategy strategy(AwsSettings settings, boolean renewsCredentials) {
        int attempts =
                AwsSettings.variable(SdkSystemSetting.AWS_MAX_ATTEMPTS)
                        .or(() -> settings.property(ProfileProperty.MAX_ATTEMPTS))
                        .map(Integer::parseInt)
                        .orElse(DEFAULT_ATTEMPTS);
        return AwsRetryStrategy.standardRetryStrategy().toBuilder()
                .maxAttempts(attempts)
                .backoffStrategy(BACKOFF)
                .throttlingBackoffStrategy(BACKOFF)
                .circuitBreakerEnabled(false) // it would end the retries late in a long backup
                .retryOnException(RetryRules::isTransient)
                .doNotRetryWhen(retry ->
                        S3Errors.isUntrustedServer(retry.failure())
                                || (!renewsCredentials && isExpiredToken(retry.failure())))
                .build();
    }

    static boolean isTransient(Throwable failure) {
        return failure instanceof AwsServiceException error
                && (TRANSIENT_STATUSES.contains(error.statusCode())
                        || TRANSIENT_CODES.contains(S3Errors.codeOf(error))
                        || error.isThrottlingException());
    }

    private static boolean isExpiredToken(Throwable failure) {
        return failure instanceof AwsServiceException error && error.isAuthenticationError();
    }

    private static void addTransientErrors(SdkServiceClientConfiguration.Builder client) {
        ClientOverrideConfiguration.Builder config = client.overrideConfiguration().toBuilder();
        RetryStrategy retries = config.retryStrategy();
        if (retries != null && config.retryPolicy() == null) { // a deprecated policy cannot change
            config.retryStrategy(
                    retries.toBuilder().retryOnException(RetryRules::isTransient).build());
        }
        client.overrideConfiguration(
                config.addExecutionInterceptor(new ErrorBodyInterceptor()).build());
    }
}
