package io.flaredb.s3;

import static io.flaredb.s3.AwsSettings.variable;
import static software.amazon.awssdk.core.SdkSystemSetting.AWS_ACCESS_KEY_ID;
import static software.amazon.awssdk.core.SdkSystemSetting.AWS_ROLE_ARN;
import static software.amazon.awssdk.core.SdkSystemSetting.AWS_ROLE_SESSION_NAME;
import static software.amazon.awssdk.core.SdkSystemSetting.AWS_SECRET_ACCESS_KEY;
import static software.amazon.awssdk.core.SdkSystemSetting.AWS_WEB_IDENTITY_TOKEN_FILE;

import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.FlareDbException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import software.amazon.awssdk.auth.credentials.AnonymousCredentialsProvider;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.auth.credentials.AwsCredentials;
import software.amazon.awssdk.auth.credentials.AwsCredentialsProvider;
import software.amazon.awssdk.auth.credentials.AwsCredentialsProviderChain;
import software.amazon.awssdk.auth.credentials.AwsSessionCredentials;
import software.amazon.awssdk.auth.credentials.ContainerCredentialsProvider;
import software.amazon.awssdk.auth.credentials.EnvironmentVariableCredentialsProvider;
import software.amazon.awssdk.auth.credentials.InstanceProfileCredentialsProvider;
import software.amazon.awssdk.auth.credentials.ProfileCredentialsProvider;
import software.amazon.awssdk.auth.credentials.StaticCredentialsProvider;
import software.amazon.awssdk.auth.credentials.SystemPropertyCredentialsProvider;
import software.amazon.awssdk.core.exception.SdkClientException;
import software.amazon.awssdk.profiles.ProfileProperty;
import software.amazon.awssdk.services.sts.StsClient;
import software.amazon.awssdk.services.sts.auth.StsAssumeRoleCredentialsProvider;
import software.amazon.awssdk.services.sts.auth.StsWebIdentityTokenFileCredentialsProvider;
import software.amazon.awssdk.services.sts.model.AssumeRoleRequest;
import software.amazon.awssdk.utils.SdkAutoCloseable;

/**
 * Selects the source of credentials in the order of the SDK's default chain. That chain cannot be
 * used, because its STS clients accept no CA, proxy or endpoint.
 */
final class CredentialsSelector {
    private static final String DEFAULT_SESSION_NAME = "flaredb-backup";

    private final AwsSettings settings;
    private final Function<AwsCredentialsProvider, StsClient> stsClients;

    /**
     * Creates the service.
     *
     * @param stsClients creates an STS client that signs with the given credentials
     */
    CredentialsSelector(
            AwsSettings settings, Function<AwsCredentialsProvider, StsClient> stsClients) {
        this.settings = settings;
        this.stsClients = stsClients;
    }

    /** Returns a provider that has delivered credentials. The caller closes it. */
    AwsCredentialsProvider select() {
        try {
            return checked(configured());
        } catch (FlareDbException e) {
            throw e;
        } catch (RuntimeException e) { // an invalid profile fails with various types
            // The SDK's long message explains why a profile has failed.
            boolean hasSource =
                    variable(AWS_ROLE_ARN).isPresent()
                            || settings.property(ProfileProperty.ROLE_ARN).isPresent()
                            || !settings.profileName().equals("default");
            throw new AccessDeniedException(
                    AccessDeniedException.Reason.UNAUTHENTICATED,
                    "found no S3 credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE"
                            + (hasSource ? ": " + e.getMessage() : ""),
                    e);
        }
    }

    /** Tells whether the variables hold the credentials, which then never change. */
    static boolean hasAccessKey() {
        return variable(AWS_ACCESS_KEY_ID).isPresent()
                && variable(AWS_SECRET_ACCESS_KEY).isPresent();
    }

    private static AwsCredentialsProvider checked(AwsCredentialsProvider provider) {
        try {
            provider.resolveCredentials();
            return provider;
        } catch (RuntimeException e) {
            if (provider instanceof SdkAutoCloseable closeable) {
                closeable.close();
            }
            throw e;
        }
    }

    private AwsCredentialsProvider configured() {
        if (hasAccessKey()) {
            return accessKey();
        }
        Optional<String> role = variable(AWS_ROLE_ARN);
        Optional<String> tokenFile = variable(AWS_WEB_IDENTITY_TOKEN_FILE);
        if (role.isPresent() && tokenFile.isPresent()) {
            String session = variable(AWS_ROLE_SESSION_NAME).orElse(DEFAULT_SESSION_NAME);
            return webIdentity(role.get(), session, tokenFile.get());
        }
        return roleOf(settings, new HashSet<>())
                .orElseGet(() ->
                        AwsCredentialsProviderChain.of(
                                keyOf(settings), container(), instance(settings)));
    }

    /** Returns the role of a profile. It may be assumed with the role of another profile. */
    private Optional<AwsCredentialsProvider> roleOf(AwsSettings profile, Set<String> visited) {
        if (!visited.add(profile.profileName())) {
            throw SdkClientException.create("source_profile forms a cycle among " + visited);
        }
        Optional<String> role = profile.property(ProfileProperty.ROLE_ARN);
        if (role.isEmpty()) {
            return Optional.empty();
        }
        String session =
                profile.property(ProfileProperty.ROLE_SESSION_NAME).orElse(DEFAULT_SESSION_NAME);
        AssumeRoleRequest request =
                AssumeRoleRequest.builder()
                        .roleArn(role.get())
                        .roleSessionName(session)
                        .externalId(profile.property(ProfileProperty.EXTERNAL_ID).orElse(null))
                        .build();
        return profile.property(ProfileProperty.WEB_IDENTITY_TOKEN_FILE)
                .map(tokenFile -> webIdentity(role.get(), session, tokenFile))
                .or(() -> sourceOf(profile, visited).map(source -> assumeRole(request, source)))
                .or(() -> {
                    throw SdkClientException.create(
                            "the profile %s has a role_arn, but no source_profile, credential_source or web_identity_token_file"
                                    .formatted(profile.profileName()));
                });
    }

    private Optional<AwsCredentialsProvider> sourceOf(AwsSettings profile, Set<String> visited) {
        return profile.property(ProfileProperty.SOURCE_PROFILE)
                .map(profile::withProfile)
                .map(source ->
                        source.equals(profile)
                                ? ownKey(profile)
                                : roleOf(source, visited).orElseGet(() -> keyOf(source)))
                .or(() ->
                        profile.property(ProfileProperty.CREDENTIAL_SOURCE)
                                .map(name -> namedSource(name, profile)));
    }

    private static AwsCredentialsProvider namedSource(String name, AwsSettings profile) {
        return switch (name.toLowerCase(Locale.ROOT)) {
            case "environment" -> accessKey();
            case "ecscontainer" -> container();
            case "ec2instancemetadata" -> instance(profile);
            default ->
                    throw SdkClientException.create(
                            "credential_source is '%s'; it must be Environment, EcsContainer or Ec2InstanceMetadata"
                                    .formatted(name));
        };
    }

    private AwsCredentialsProvider webIdentity(String role, String session, String tokenFile) {
        return new RoleCredentials(
                stsClients.apply(AnonymousCredentialsProvider.create()),
                sts ->
                        StsWebIdentityTokenFileCredentialsProvider.builder()
                                .stsClient(sts)
                                .roleArn(role)
                                .roleSessionName(session)
                                .webIdentityTokenFile(Path.of(tokenFile))
                                .build());
    }

    private AwsCredentialsProvider assumeRole(
            AssumeRoleRequest request, AwsCredentialsProvider source) {
        return new RoleCredentials(
                stsClients.apply(checked(source)),
                sts ->
                        StsAssumeRoleCredentialsProvider.builder()
                                .stsClient(sts)
                                .refreshRequest(request)
                                .build());
    }

    private static AwsCredentialsProvider accessKey() {
        return AwsCredentialsProviderChain.of(
                SystemPropertyCredentialsProvider.create(),
                EnvironmentVariableCredentialsProvider.create());
    }

    /** Returns the access key or the credential process of a profile that assumes no role. */
    private static AwsCredentialsProvider keyOf(AwsSettings profile) {
        return ProfileCredentialsProvider.builder()
                .profileFile(profile.profiles())
                .profileName(profile.profileName())
                .build();
    }

    /** Returns the access key of a profile that names itself as the source of its role. */
    private static AwsCredentialsProvider ownKey(AwsSettings profile) {
        String id = profile.property(ProfileProperty.AWS_ACCESS_KEY_ID).orElse(null);
        String secret = profile.property(ProfileProperty.AWS_SECRET_ACCESS_KEY).orElse(null);
        if (id == null || secret == null) {
            throw SdkClientException.create(
                    "the profile %s is its own source_profile, but has no access key"
                            .formatted(profile.profileName()));
        }
        return StaticCredentialsProvider.create(
                profile.property(ProfileProperty.AWS_SESSION_TOKEN)
                        .<AwsCredentials>map(
                                token -> AwsSessionCredentials.create(id, secret, token))
                        .orElseGet(() -> AwsBasicCredentials.create(id, secret)));
    }

    private static AwsCredentialsProvider container() {
        return ContainerCredentialsProvider.builder().build();
    }

    private static AwsCredentialsProvider instance(AwsSettings profile) {
        return InstanceProfileCredentialsProvider.builder()
                .profileFile(profile.profiles())
                .profileName(profile.profileName())
                .build();
    }
}
