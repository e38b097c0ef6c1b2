package io.flaredb.s3;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.flaredb.client.RequestRejectedException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import software.amazon.awssdk.core.SdkSystemSetting;
import software.amazon.awssdk.profiles.ProfileFile;
import software.amazon.awssdk.profiles.ProfileFileLocation;
import software.amazon.awssdk.profiles.ProfileFileSystemSetting;

/** The profiles of the AWS configuration files, and the name of the selected one. */
record AwsSettings(ProfileFile profiles, String profileName) {
    static AwsSettings load() {
        ProfileFile.Aggregator files = ProfileFile.aggregator();
        ProfileFileLocation.credentialsFileLocation()
                .ifPresent(file -> files.addFile(read(file, ProfileFile.Type.CREDENTIALS)));
        ProfileFileLocation.configurationFileLocation()
                .ifPresent(file -> files.addFile(read(file, ProfileFile.Type.CONFIGURATION)));
        return new AwsSettings(
                files.build(), ProfileFileSystemSetting.AWS_PROFILE.getStringValueOrThrow());
    }

    /**
     * Adds the file's name to the SDK's errors. Skipping a byte order mark here would not help,
     * because the SDK's clients read the file again.
     */
    private static ProfileFile read(Path file, ProfileFile.Type type) {
        try {
            String text = new String(Files.readAllBytes(file), UTF_8);
            if (text.startsWith("\uFEFF")) {
                throw new IOException(
                        "the AWS SDK rejects its byte order mark; save it without one");
            }
            return ProfileFile.builder().content(text).type(type).build();
        } catch (IOException | IllegalArgumentException | IllegalStateException e) {
            throw new RequestRejectedException("cannot read " + file + ": " + e.getMessage(), e);
        }
    }

    /** Returns a system property or environment variable of the SDK, unless it is blank. */
    static Optional<String> variable(SdkSystemSetting setting) {
        return setting.getStringValue().map(String::strip).filter(value -> !value.isEmpty());
    }

    /** Returns a property of the selected profile. */
    Optional<String> property(String name) {
        return profiles.profile(profileName).flatMap(profile -> profile.property(name));
    }

    AwsSettings withProfile(String name) {
        return new AwsSettings(profiles, name);
    }
}
