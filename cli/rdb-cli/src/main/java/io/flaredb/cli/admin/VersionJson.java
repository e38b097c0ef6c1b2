package io.flaredb.cli.admin;

import io.flaredb.client.admin.ServerVersion;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The release of a store or PD member in the output of a command.
 *
 * @param software null if the process does not report it
 */
record VersionJson(@Nullable String software, int maxClusterVersion) {
    static VersionJson of(ServerVersion version) {
        return new VersionJson(
                version.software().isEmpty() ? null : version.software(),
                version.maxClusterVersion());
    }

    /** Returns the table cell: the software version and the highest supported cluster version. */
    String text() {
        return Objects.requireNonNullElse(software, "unknown") + "/" + maxClusterVersion;
    }
}
