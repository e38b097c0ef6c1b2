package io.flaredb.spring;

import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.ClusterHealth;
import java.util.LinkedHashMap;
import java.util.Map;

/** The result of a health check, independent of the version of Spring Boot. */
record HealthReport(String status, Map<String, Object> details) {
    static final String FAILURE_MESSAGE = "FlareDB health check failed";

    /** One failed store can cause a message for each of thousands of regions. */
    private static final int MAX_MESSAGES = 10;

    static HealthReport check(FlareDb db) {
        ClusterHealth health = db.cluster().health();
        Map<String, Object> details = new LinkedHashMap<>();
        if (health.pdAvailable()) {
            details.put("stores", health.stores().size());
            details.put("regions", health.regions().size());
        }
        details.put("problems", health.problems().stream().limit(MAX_MESSAGES).toList());
        details.put("warnings", health.warnings().stream().limit(MAX_MESSAGES).toList());
        return new HealthReport(health.isAvailable() ? "UP" : "DOWN", details);
    }
}
