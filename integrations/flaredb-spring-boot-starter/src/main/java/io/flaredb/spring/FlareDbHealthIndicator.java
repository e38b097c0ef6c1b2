package io.flaredb.spring;

import io.flaredb.client.FlareDb;
import org.springframework.boot.health.contributor.AbstractHealthIndicator;
import org.springframework.boot.health.contributor.Health;

/**
 * Reports UP if the placement driver has a leader and every region can serve writes. A check ends
 * within the client's timeout, and any authenticated user may run it. Thread-safe.
 */
public final class FlareDbHealthIndicator extends AbstractHealthIndicator {
    private final FlareDb db;

    public FlareDbHealthIndicator(FlareDb db) {
        super(HealthReport.FAILURE_MESSAGE);
        this.db = db;
    }

    @Override
    protected void doHealthCheck(Health.Builder builder) {
        HealthReport report = HealthReport.check(db);
        builder.status(report.status()).withDetails(report.details());
    }
}
