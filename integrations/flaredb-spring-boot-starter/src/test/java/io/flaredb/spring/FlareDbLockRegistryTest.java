package io.flaredb.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.client.FlareDb;
import io.flaredb.client.recipe.FlareDbLock;
import io.flaredb.client.typed.Codec;
import io.flaredb.junit.WithFlareDb;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.integration.leader.DefaultCandidate;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;

@WithFlareDb(perClass = true)
@Timeout(value = 5, unit = TimeUnit.MINUTES, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
@SuppressWarnings("LockNotBeforeTry") // the tests inspect the lock between its calls
class FlareDbLockRegistryTest {
    /** Longer than the timeout of a test, so that expiry cannot hide a missing release. */
    private static final Duration TTL = Duration.ofMinutes(10);

    private final String prefix = UUID.randomUUID() + "/";
    private final FlareDb db;
    private final FlareDbLockRegistry registry;

    FlareDbLockRegistryTest(FlareDb db) {
        this.db = db;
        registry = new FlareDbLockRegistry(db, prefix, TTL);
    }

    @Test
    void obtainsTheClientsReentrantLockOfThePrefixedKey() throws Exception {
        FlareDbLock lock = registry.obtain("key");
        lock.lock();

        assertThat(lock).isEqualTo(db.recipes().reentrantLock(prefix + "key"));
        assertThat(
                        registry.executeLocked(
                                "key",
                                () -> {
                                    return lock.token();
                                }))
                .isEqualTo(lock.token());
        lock.unlock();
    }

    @Test
    void leaderInitiatorStepsDownAfterALossAndLeadsAgain() {
        var initiator = new LockRegistryLeaderInitiator(registry, new DefaultCandidate("a", "key"));
        initiator.setHeartBeatMillis(20);
        initiator.start();
        try {
            eventually(() -> initiator.getContext().isLeader());
            long version = db.typed(prefix, Codec.STRING).put("key", "another holder");
            eventually(() -> !initiator.getContext().isLeader());
            db.typed(prefix, Codec.STRING).delete("key", version);
            eventually(() -> initiator.getContext().isLeader());
        } finally {
            initiator.destroy();
        }
    }

    @Test
    void rejectsKeysThatAreUnsafeAcrossProcesses() {
        assertThatThrownBy(() -> registry.obtain(new Object()))
                .hasMessageContaining("java.lang.Object");
        assertThatThrownBy(() -> registry.obtain("key\0waiter/")).hasMessageContaining("U+0000");
        assertThatThrownBy(() -> registry.obtain("k".repeat(4000))).hasMessageContaining("4000");
    }

    private static void eventually(Callable<Boolean> condition) {
        await().pollInSameThread()
                .pollInterval(Duration.ofMillis(5))
                .atMost(Duration.ofMinutes(1))
                .until(condition);
    }
}
