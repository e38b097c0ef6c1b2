package io.flaredb.s3;

import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.AccessDeniedException.Reason;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import java.security.cert.CertPathBuilderException;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import software.amazon.awssdk.awscore.AwsServiceClientConfiguration;
import software.amazon.awssdk.awscore.exception.AwsErrorDetails;
import software.amazon.awssdk.awscore.exception.AwsServiceException;
import software.amazon.awssdk.core.exception.SdkException;

/** Maps the SDK's exceptions to FlareDB's, whose messages contain no credentials. */
final class S3Errors {
    private static final Set<String> CREDENTIAL_ERRORS =
            Set.of(
                    "InvalidAccessKeyId",
                    "SignatureDoesNotMatch",
                    "ExpiredToken",
                    "InvalidToken",
                    "TokenRefreshRequired");

    private S3Errors() {}

    static FlareDbException ofS3(
            String action,
            String bucket,
            AwsServiceClientConfiguration client,
            SdkException cause) {
        String failed = "cannot " + action + ": ";
        if (!(cause instanceof AwsServiceException error)) {
            return noResponse(failed, "S3", client, cause);
        }
        if (isProxyDenial(error)) {
            return proxyDenial(failed, error);
        }
        String code = codeOf(error);
        if (code.equals("NoSuchBucket")) {
            return new RequestRejectedException(
                    failed + "the bucket " + bucket + " does not exist; create it", cause);
        }
        if (CREDENTIAL_ERRORS.contains(code)) {
            return new AccessDeniedException(
                    Reason.UNAUTHENTICATED,
                    failed
                            + "the server rejected the credentials (%s); check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN, or the profile"
                                    .formatted(code),
                    cause);
        }
        String response =
                statusOf(error)
                        + Optional.ofNullable(error.awsErrorDetails().errorMessage())
                                .map(message -> ": " + message)
                                .orElse("");
        if (error.statusCode() == 401 || error.statusCode() == 403) {
            return new AccessDeniedException(
                    Reason.PERMISSION_DENIED,
                    failed + "access is denied (" + response + "); check the bucket's permissions",
                    cause);
        }
        return isOutage(error)
                ? new UnavailableException(failed + response, cause)
                : new RequestRejectedException(failed + response, cause);
    }

    /** Omits the server's message, also as a cause, because it can quote the token. */
    static FlareDbException ofSts(AwsServiceClientConfiguration client, SdkException cause) {
        String failed = "cannot assume the role: ";
        if (!(cause instanceof AwsServiceException error)) {
            return noResponse(failed, "STS", client, cause);
        }
        if (isProxyDenial(error)) {
            return proxyDenial(failed, error);
        }
        String response = failed + "STS responded with " + statusOf(error);
        return isOutage(error)
                ? new UnavailableException(response)
                : new AccessDeniedException(
                        Reason.UNAUTHENTICATED,
                        response + "; check the role's ARN and trust policy, and the token or key",
                        null);
    }

    /** The HTTP client returns a proxy's refusal of a tunnel like a response of the server. */
    private static boolean isProxyDenial(AwsServiceException error) {
        return error.statusCode() == 407 || (error.statusCode() == 403 && codeOf(error).isEmpty());
    }

    private static AccessDeniedException proxyDenial(String failed, AwsServiceException error) {
        return new AccessDeniedException(
                error.statusCode() == 407 ? Reason.UNAUTHENTICATED : Reason.PERMISSION_DENIED,
                "%saccess is denied (HTTP %d), probably by a proxy; check HTTPS_PROXY, HTTP_PROXY and NO_PROXY"
                        .formatted(failed, error.statusCode()),
                null);
    }

    private static UnavailableException noResponse(
            String failed, String service, AwsServiceClientConfiguration client, Throwable cause) {
        String server = client.endpointOverride().map(Object::toString).orElse(service);
        String remedy =
                isUntrustedServer(cause)
                        ? "; set AWS_CA_BUNDLE to the certificate of the server's CA"
                        : "";
        return new UnavailableException(
                "%sthe request to %s failed: %s%s"
                        .formatted(failed, withoutUserInfo(server), cause.getMessage(), remedy),
                cause);
    }

    /** Removes the user and the password from a text that may contain a URL. */
    static String withoutUserInfo(String text) {
        return text.replaceAll("(\\w+://)?\\S*@", "$1");
    }

    static boolean isUntrustedServer(Throwable failure) {
        // Guava's Throwables is not available beside the shaded client.
        return Stream.iterate(failure, Objects::nonNull, Throwable::getCause)
                .anyMatch(CertPathBuilderException.class::isInstance);
    }

    static String codeOf(AwsServiceException error) {
        return Optional.ofNullable(error.awsErrorDetails())
                .map(AwsErrorDetails::errorCode)
                .orElse("");
    }

    private static String statusOf(AwsServiceException error) {
        return ("HTTP " + error.statusCode() + " " + codeOf(error)).strip();
    }

    private static boolean isOutage(AwsServiceException error) {
        return error.statusCode() >= 500 || RetryRules.isTransient(error);
    }
}
