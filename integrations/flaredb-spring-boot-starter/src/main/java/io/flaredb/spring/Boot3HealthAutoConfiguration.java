package io.flaredb.spring;

import io.flaredb.client.FlareDb;
import org.springframework.boot.actuate.health.AbstractHealthIndicator;
import org.springframework.boot.actuate.health.Health;
import org.springframework.boot.actuate.health.HealthIndicator;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnExpression;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnSingleCandidate;
import org.springframework.context.annotation.Bean;

/** Like {@link FlareDbHealthAutoConfiguration}, for the health API of Spring Boot 3. */
@AutoConfiguration(after = FlareDbAutoConfiguration.class)
@ConditionalOnClass(HealthIndicator.class)
@ConditionalOnSingleCandidate(FlareDb.class)
public final class Boot3HealthAutoConfiguration {
    @Bean
    @ConditionalOnExpression(
            "${management.health.flaredb.enabled:${management.health.defaults.enabled:true}}")
    @ConditionalOnMissingBean(name = {"flaredbHealthIndicator", "flaredbHealthContributor"})
    HealthIndicator flaredbHealthIndicator(FlareDb db) {
        return new AbstractHealthIndicator(HealthReport.FAILURE_MESSAGE) {
            @Override
            protected void doHealthCheck(Health.Builder builder) {
                HealthReport report = HealthReport.check(db);
                builder.status(report.status()).withDetails(report.details());
            }
        };
    }
}
