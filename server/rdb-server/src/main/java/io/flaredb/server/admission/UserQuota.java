package io.flaredb.server.admission;

import java.util.HashMap;
import java.util.Map;

/**
 * Limits each user's part of a shared resource, so that one user cannot exhaust it. Nodes, and all
 * callers without TLS, have an empty name and no limit. Thread-safe.
 */
public final class UserQuota {
    private final Map<String, Long> used = new HashMap<>(); // guarded by this

    /**
     * Returns false if the user would exceed {@code max}. A user's only reservation always fits.
     */
    public boolean tryReserve(String user, long amount, long max) {
        if (user.isEmpty()) {
            return true;
        }
        synchronized (this) {
            long before = used.getOrDefault(user, 0L);
            if (before > 0 && before + amount > max) {
                return false;
            }
            used.put(user, before + amount);
            return true;
        }
    }

    public void release(String user, long amount) {
        if (!user.isEmpty()) {
            synchronized (this) {
                used.computeIfPresent(
                        user, (unused, before) -> before == amount ? null : before - amount);
            }
        }
    }
}
