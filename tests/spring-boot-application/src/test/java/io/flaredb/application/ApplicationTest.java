package io.flaredb.application;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.FlareDb;
import io.flaredb.client.recipe.FlareDbLock;
import io.flaredb.client.typed.Codec;
import io.flaredb.junit.WithFlareDb;
import io.flaredb.spring.FlareDbLockRegistry;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.health.contributor.HealthIndicator;
import org.springframework.boot.health.contributor.Status;
import org.springframework.boot.health.registry.HealthContributorRegistry;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.integration.support.locks.LockRegistry;

@SpringBootTest(properties = "flaredb.endpoints=cluster.invalid:2379")
@WithFlareDb
class ApplicationTest {
    @SpringBootApplication
    static class Application {}

    @Autowired FlareDb bean;

    @RepeatedTest(2)
    void beanUsesTheStoreOfTheTest(FlareDb db) {
        assertThat(bean.typed("stock/", Codec.LONG).increment("apples", 1).value()).isEqualTo(1);
        assertThat(db.typed("stock/", Codec.LONG).count()).isEqualTo(1);
    }

    @Test
    void reportsHealth(@Autowired HealthContributorRegistry health) {
        var indicator = (HealthIndicator) health.getContributor("flaredb");

        assertThat(indicator.health().getStatus()).isEqualTo(Status.UP);
    }

    @Test
    void providesLocks(
            @Autowired LockRegistry<?> registry, @Autowired FlareDbLockRegistry locks)
            throws InterruptedException {
        FlareDbLock lock = locks.obtain("job");

        assertThat(registry.executeLocked("job", lock::isHeldByCurrentThread)).isTrue();
    }
}
