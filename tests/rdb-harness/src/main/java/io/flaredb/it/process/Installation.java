package io.flaredb.it.process;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Locates the source tree under test and builds command lines for its executables. */
public final class Installation {
    /**
     * The JVM option that disables the C2 compiler, which does not benefit short-lived programs.
     */
    public static final String DISABLE_C2 = "-XX:TieredStopAtLevel=1";

    private Installation() {}

    /** Returns the root of the source tree. */
    public static Path root() {
        Path module = Path.of("").toAbsolutePath();
        for (Path dir = module; dir != null; dir = dir.getParent()) {
            if (Files.isRegularFile(dir.resolve("LICENSE"))
                    && Files.isDirectory(dir.resolve("tests/rdb-it"))) {
                return dir;
            }
        }
        throw new IllegalStateException("no FlareDB source tree at or above " + module);
    }

    /**
     * Returns the command line that runs {@code flaredb} with the given arguments. The launcher
     * script execs the JVM, so signals sent to the started process reach the JVM.
     */
    public static List<String> flaredb(String... arguments) {
        return flaredb(root(), arguments);
    }

    /** Like {@link #flaredb(String...)}, for the build in any source tree. */
    public static List<String> flaredb(Path tree, String... arguments) {
        Path jar = tree.resolve("cli/rdb-cli/target/flaredb.jar");
        if (!Files.isRegularFile(jar)) {
            throw new IllegalStateException(jar + " is missing: build rdb-cli first");
        }
        List<String> command = new ArrayList<>();
        command.add(tree.resolve("bin/flaredb").toString());
        command.addAll(List.of(arguments));
        return command;
    }

    /**
     * Returns the command line for a short-lived Java program that uses the test class path.
     * FlareDB processes started by that program get the same JVM options as those started by this
     * test.
     *
     * @param arguments JVM options, a main class or source file, and the program's arguments
     */
    public static List<String> program(String... arguments) {
        List<String> command =
                new ArrayList<>(
                        List.of(
                                java(),
                                DISABLE_C2,
                                "-D"
                                        + FlareProcess.JAVA_OPTIONS_PROPERTY
                                        + "="
                                        + FlareProcess.JAVA_OPTIONS,
                                "-cp",
                                System.getProperty("java.class.path")));
        command.addAll(List.of(arguments));
        return command;
    }

    /** Returns the {@code java} executable of this JVM. */
    public static String java() {
        return javaHome().resolve("bin/java").toString();
    }

    /** Returns the home directory of this JVM. */
    static Path javaHome() {
        return Path.of(System.getProperty("java.home"));
    }
}
