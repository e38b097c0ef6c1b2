package io.flaredb.s3;

import io.flaredb.client.AccessDeniedException;
import java.io.UncheckedIOException;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import software.amazon.awssdk.auth.credentials.AwsCredentials;
import software.amazon.awssdk.auth.credentials.AwsCredentialsProvider;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.identity.spi.AwsCredentialsIdentity;
import software.amazon.awssdk.services.sts.StsClient;
import software.amazon.awssdk.services.sts.auth.StsCredentialsProvider;
import software.amazon.awssdk.utils.SdkAutoCloseable;

/** The renewing credentials of a role. Owns the STS client, and translates its errors. */
final class RoleCredentials implements AwsCredentialsProvider, SdkAutoCloseable {
    private final StsClient sts;
    private final StsCredentialsProvider provider;

    RoleCredentials(StsClient sts, Function<StsClient, StsCredentialsProvider> provider) {
        this.sts = sts;
        this.provider = provider.apply(sts);
    }

    @Override
    public AwsCredentials resolveCredentials() {
        try {
            return provider.resolveCredentials();
        } catch (SdkException e) {
            throw S3Errors.ofSts(sts.serviceClientConfiguration(), e);
        } catch (UncheckedIOException _) { // omits the path, which may be the token by mistake
            throw new AccessDeniedException(
                    AccessDeniedException.Reason.UNAUTHENTICATED,
                    "cannot read the role's token; check the path in AWS_WEB_IDENTITY_TOKEN_FILE or in the profile's web_identity_token_file",
                    null);
        }
    }

    @Override
    public CompletableFuture<Void> invalidate(AwsCredentialsIdentity rejected) {
        return provider.invalidate(rejected);
    }

    @Override
    public void close() {
        provider.close();
        sts.close();
    }
}
