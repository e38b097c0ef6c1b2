package io.flaredb.compare.system;

import io.flaredb.bench.DataSet;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Locates the programs of the compared systems and builds their command lines.
 *
 * @param root the root of the built FlareDB source tree
 * @param commit the commit that was built, or null if unknown
 * @param etcd the {@code etcd} executable, or null if unavailable
 * @param redis the {@code redis-server} executable, or null if unavailable
 */
public record Installation(
        Path root, @Nullable String commit, @Nullable Path etcd, @Nullable Path redis) {
    private static final String DRIVERS = "io.flaredb.compare.driver.";

    /** Returns all systems in their default order. */
    public List<ComparedSystem> systems() {
        return List.of(
                new FlareDbSystem(this, FlareDbSystem.Api.NATIVE, List.of()),
                new FlareDbSystem(this, FlareDbSystem.Api.ETCD, List.of()),
                new EtcdSystem(this),
                new ZooKeeperSystem(this),
                RedisSystem.plain(this),
                RedisSystem.merged(this),
                new RheaKvSystem(this),
                new BareRaftSystem(this));
    }

    /**
     * Returns a FlareDB system whose keys are split evenly across regions.
     *
     * @param keys the benchmark's key count; at least {@code regions}
     */
    public ComparedSystem withRegions(int regions, int keys) {
        return new FlareDbSystem(this, FlareDbSystem.Api.NATIVE, DataSet.splitKeys(keys, regions));
    }

    Path flaredb() {
        return root.resolve("bin/flaredb");
    }

    /** Returns the command for a JVM with the class path of {@code rdb-compare}. */
    List<String> java(String main, List<String> arguments) {
        return java(
                root.resolve("tools/compare/target"), "rdb-compare", List.of(), main, arguments);
    }

    /** Returns the command for the client process of a driver in {@code rdb-compare}. */
    List<String> driver(String name, List<String> arguments) {
        return java(DRIVERS + name, arguments);
    }

    /**
     * Returns the command for a JVM with the class path of {@code rdb-compare-rheakv}, which has
     * older libraries.
     */
    List<String> rheaKv(String main, List<String> arguments) {
        List<String> opens = new ArrayList<>();
        for (String each :
                List.of(
                        "java.lang",
                        "java.lang.reflect",
                        "java.math",
                        "java.net",
                        "java.nio",
                        "java.text",
                        "java.util",
                        "java.util.concurrent",
                        "java.util.concurrent.atomic",
                        "java.util.concurrent.locks",
                        "sun.nio.ch")) {
            opens.add("--add-opens=java.base/" + each + "=ALL-UNNAMED");
        }
        return java(
                root.resolve("tools/compare-rheakv/target"),
                "rdb-compare-rheakv",
                opens,
                "io.flaredb.compare.rheakv." + main,
                arguments);
    }

    private static List<String> java(
            Path target, String jar, List<String> flags, String main, List<String> arguments) {
        List<String> command = new ArrayList<>();
        command.add(javaHome().resolve("bin/java").toString());
        command.addAll(JvmFlags.FLAGS);
        command.addAll(flags);
        command.add("-cp");
        // Its manifest lists the dependencies.
        command.add(target.resolve(jar + ".jar").toString());
        command.add(main);
        command.addAll(arguments);
        return command;
    }

    static Path javaHome() {
        return Path.of(System.getProperty("java.home"));
    }

    /** Returns an error message if the module under {@code tools/} has not been built. */
    Optional<String> notBuilt(String module) {
        Path jar = root.resolve("tools/" + module + "/target/rdb-" + module + ".jar");
        return Files.isRegularFile(jar)
                ? Optional.empty()
                : Optional.of("tools/" + module + " is not built; missing " + jar);
    }
}
