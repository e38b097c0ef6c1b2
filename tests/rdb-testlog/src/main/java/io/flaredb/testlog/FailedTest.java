package io.flaredb.testlog;

import java.nio.file.Path;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.platform.engine.TestSource;
import org.junit.platform.engine.TestTag;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;

/**
 * A failure in the summary of a module. {@code scripts/test.sh} reads the first two lines.
 *
 * @param name the class without its package, and {@code #method} unless the class failed as a whole
 * @param module the Maven artifact that contains the test
 * @param tags the tags of the test, or of the tests in the class
 * @param log the output of the class, or null if it went to the console
 * @param seed the seed that the test used, or null if it has none
 */
record FailedTest(
        String name, String module, Set<String> tags, @Nullable Path log, @Nullable String seed) {
    static FailedTest of(
            TestPlan plan, TestIdentifier test, @Nullable Path log, @Nullable String seed) {
        Set<String> tags =
                Stream.concat(Stream.of(test), plan.getDescendants(test).stream())
                        .flatMap(each -> each.getTags().stream())
                        .map(TestTag::getName)
                        .collect(Collectors.toSet());
        String module = plan.getConfigurationParameters().get("flaredb.module").orElse("MODULE");
        return new FailedTest(nameOf(plan, test), module, tags, log, seed);
    }

    private static String nameOf(TestPlan plan, TestIdentifier test) {
        TestSource source = test.getSource().orElse(null);
        if (source instanceof MethodSource method) {
            return withoutPackage(method.getClassName()) + "#" + method.getMethodName();
        }
        if (source instanceof ClassSource type) {
            return withoutPackage(type.getClassName());
        }
        Optional<TestIdentifier> parent = plan.getParent(test);
        return parent.isPresent() ? nameOf(plan, parent.get()) : test.getDisplayName();
    }

    private static String withoutPackage(String className) {
        return className.substring(className.lastIndexOf('.') + 1);
    }

    /** Returns the lines of the summary. */
    String describe() {
        return "  FAILED %s\n    log:    %s\n    seed:   %s\n    repeat: %s"
                .formatted(
                        name,
                        log == null ? "the console" : log,
                        seed == null ? "none" : seed,
                        command());
    }

    /** Returns the command that runs only this test, from the root of the repository. */
    private String command() {
        StringBuilder command = new StringBuilder("mvn -pl :" + module + " -am ");
        if (name.matches("\\w+IT\\b.*")) {
            command.append("verify -Dit.test='" + name + "'")
                    .append(" -Dfailsafe.failIfNoSpecifiedTests=false -Dtest=none");
        } else {
            command.append("package -Dtest='" + name + "'");
        }
        command.append(" -Dsurefire.failIfNoSpecifiedTests=false");
        // Each tier has a tag and a Maven profile of the same name.
        Stream.of("full", "ci")
                .filter(tags::contains)
                .findFirst()
                .ifPresent(tier -> command.append(" -P" + tier));
        // Other seeds are fixed.
        if (Long.toString(TestSeed.VALUE).equals(seed)) {
            command.append(" -D" + TestSeed.PROPERTY + "=" + seed);
        }
        return command.toString();
    }
}
