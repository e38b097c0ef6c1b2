package io.flaredb.it.fault;

import static org.junit.jupiter.api.Assertions.fail;
import static org.junit.jupiter.api.Assumptions.abort;

import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Handles a missing test prerequisite, such as a C compiler.
 *
 * <p>By default the test is skipped, so that developers can run the remaining tests. If the system
 * property {@code flaredb.it.strict} is true, the test fails, so that CI cannot skip it silently.
 */
public final class Prerequisites {
    private Prerequisites() {}

    /** Returns the file of a program on the path, or calls {@link #skipOrFail}. */
    public static String program(String name) {
        for (String directory : System.getenv("PATH").split(":")) {
            if (Files.isExecutable(Path.of(directory, name))) {
                return Path.of(directory, name).toString();
            }
        }
        skipOrFail(name + " on the path");
        return name;
    }

    public static void skipOrFail(String prerequisite) {
        if (Boolean.getBoolean("flaredb.it.strict")) {
            fail("requires " + prerequisite);
        }
        abort("requires " + prerequisite);
    }
}
