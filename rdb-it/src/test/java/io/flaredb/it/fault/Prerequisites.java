package io.flaredb.it.fault;

import static org.junit.jupiter.api.Assertions.fail;
import static org.junit.jupiter.api.Assumptions.abort;

/**
 * Handles a missing test prerequisite, such as a C compiler.
 *
 * <p>By default the test is skipped, so that developers can run the remaining tests. If the system
 * property {@code flaredb.it.strict} is true, the test fails, so that CI cannot skip it silently.
 */
public final class Prerequisites {
    private Prerequisites() {}

    public static void skipOrFail(String prerequisite) {
        if (Boolean.getBoolean("flaredb.it.strict")) {
            fail("requires " + prerequisite);
        }
        abort("skipped: requires " + prerequisite);
    }
}
