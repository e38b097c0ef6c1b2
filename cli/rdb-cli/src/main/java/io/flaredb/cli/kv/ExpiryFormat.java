package io.flaredb.cli.kv;

import io.flaredb.client.VersionedEntry;
import java.math.BigDecimal;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;

/** Formats TTLs and leases. The output for a key that does not expire mentions neither. */
final class ExpiryFormat {
    private ExpiryFormat() {}

    /** Formats a duration in seconds, such as {@code 10s} or {@code 9.873s}. */
    static String seconds(Duration duration) {
        return BigDecimal.valueOf(duration.toMillis(), 3).stripTrailingZeros().toPlainString()
                + "s";
    }

    /** Returns {@code ttl 9.873s} or {@code lease ID} for a key that expires. */
    static Optional<String> text(VersionedEntry entry) {
        return entry.ttl()
                .map(ttl -> "ttl " + seconds(ttl))
                .or(() -> entry.lease().map(id -> "lease " + id));
    }

    /** Adds {@code ttl_ms} or {@code lease} to the JSON object of a key that expires. */
    static void addTo(Map<String, Object> json, VersionedEntry entry) {
        entry.ttl().ifPresent(ttl -> json.put("ttl_ms", ttl.toMillis()));
        entry.lease().ifPresent(id -> json.put("lease", id.toString()));
    }
}
