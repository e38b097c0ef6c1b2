package io.flaredb.console;

import java.util.Locale;

/** The requests of the console's API. */
enum ConsoleOperation {
    SESSION,
    OVERVIEW,
    REGIONS,
    SPACES,
    KEYS,
    TREE,
    PREVIOUS_PAGE,
    GET,
    PUT,
    DELETE,
    CHANGES,
    LEASES,
    LEASE,
    LEASE_SEARCH,
    LEASE_STATES,
    REVOKE,
    LOCKS;

    String path() {
        return "/api/" + name().toLowerCase(Locale.ROOT);
    }

    /** Returns whether the request is served before the node has joined its cluster. */
    boolean isServedWhileStarting() {
        return this == SESSION || this == OVERVIEW;
    }

    /** Returns whether the response comes from the memory of this process. */
    boolean isCached() {
        return this == SESSION || this == OVERVIEW || this == REGIONS;
    }
}
