package io.flaredb.testlog;

import java.time.Duration;
import org.awaitility.Awaitility;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestPlan;

/**
 * Makes every wait check its condition immediately, and then at growing intervals. By default, even
 * a condition that already holds costs 100 ms. A wait fails only after a minute, because the
 * default of 10 seconds asserts on the speed of the machine.
 */
public final class AwaitilityDefaults implements TestExecutionListener {
    @Override
    public void testPlanExecutionStarted(TestPlan plan) {
        Awaitility.setDefaultTimeout(Duration.ofMinutes(1));
        Awaitility.setDefaultPollInterval(
                (polls, previous) -> Duration.ofMillis(Math.min(100, 10L * polls)));
    }
}
