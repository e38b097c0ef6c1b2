package io.flaredb.console.keys;

import java.util.List;

/** The first page of the leases whose IDs start with some digits. */
public record LeaseMatches<T>(List<T> rows, boolean hasMore) {
    static <T> LeaseMatches<T> firstOf(List<T> matches) {
        return new LeaseMatches<>(
                matches.stream().limit(LeaseBrowser.PAGE_SIZE).toList(),
                matches.size() > LeaseBrowser.PAGE_SIZE);
    }
}
