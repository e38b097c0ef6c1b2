package io.flaredb.spring;

import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.ClusterHealth;
import org.springframework.boot.health.contributor.AbstractHealthIndicator;
import org.springframework.boot.health.contributor.Health;
import org.springframework.boot.health.contributor.Status;

/**
 * Reports UP if the placement driver has a leader and every region can serve writes. A check ends
 * within the client's timeout, and any authenticated user may run it. Thread-safe.
 */
public final class FlareDbHealthIndicator extends AbstractHealthIndicator {
    /** One failed store can cause a message for each of thousands of regions. */
    private static final int MAX_MESSAGES = 10;

    private final FlareDb db;

    public FlareDbHealthIndicator(FlareDb db) {
        super("FlareDB health check failed");
        this.db = db;
    }

    @Override
    protected void doHealthCheck(Health.Builder builder) {
        ClusterHealth health = db.cluster().health();
        builder.status(health.isAvailable() ? Status.UP : Status.DOWN);
        if (health.pdAvailable()) {
            builder.withDetail("stores", health.stores().size())
                    .withDetail("regions", health.regions().size());
        }
        builder.withDetail("problems", health.problems().stream().limit(MAX_MESSAGES).toList())
                .withDetail("warnings", health.warnings().stream().limit(MAX_MESSAGES).toList());
    }
}
