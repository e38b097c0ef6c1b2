package io.flaredb.testlog;

import java.time.Duration;
import org.awaitility.Awaitility;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestPlan;

/**
 * Makes every wait check its condition immediately, and then at growing intervals. By default, even
 * a condition that already holds costs 100 ms.
 */
public final class AwaitilityDefaults implements TestExecutionListener {
    @Override
    public void testPlanExecutionStarted(TestPlan plan) {
        Awaitility.setDefaultPollInterval(
                (polls, previous) -> Duration.ofMillis(Math.min(100, 10L * polls)));
    }
}
