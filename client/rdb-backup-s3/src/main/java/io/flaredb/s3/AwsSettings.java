package io.flaredb.s3;

import java.util.Optional;
import software.amazon.awssdk.core.SdkSystemSetting;
import software.amazon.awssdk.profiles.ProfileFile;
import software.amazon.awssdk.profiles.ProfileFileSystemSetting;

/** The profiles of the AWS configuration files, and the name of the selected one. */
record AwsSettings(ProfileFile profiles, String profileName) {
    static AwsSettings load() {
        return new AwsSettings(
                ProfileFile.defaultProfileFile(),
                ProfileFileSystemSetting.AWS_PROFILE.getStringValueOrThrow());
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
