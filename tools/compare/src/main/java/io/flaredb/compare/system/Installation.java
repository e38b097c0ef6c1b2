package io.flaredb.compare.system;

import io.flaredb.bench.DataSet;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Where the programs are.
 *
 * @param root of the FlareDB source tree, which is built
 * @param commit that it was built of; null: not known
 * @param etcd the program; null: there is none
 * @param redis the program {@code redis-server}; null: there is none
 */
public record Installation(
        Path root, @Nullable String commit, @Nullable Path etcd, @Nullable Path redis) {
    private static final String DRIVERS = "io.flaredb.compare.driver.";

    /** All systems, in the order in which they are measured first. */
    public List<ComparedSystem> systems() {
        return List.of(
                new FlareDbSystem(this, List.of()),
                new EtcdSystem(this),
                new ZooKeeperSystem(this),
                RedisSystem.plain(this),
                RedisSystem.merged(this),
                new RheaKvSystem(this),
                new BareRaftSystem(this));
    }

    /**
     * FlareDB with so many regions that share a load evenly.
     *
     * @param keys of the load; at least as many
     */
    public ComparedSystem withRegions(int regions, int keys) {
        return new FlareDbSystem(this, DataSet.splitKeys(keys, regions));
    }

    Path flaredb() {
        return root.resolve("bin/flaredb");
    }

    /** A Java process with what {@code rdb-compare} knows. */
    List<String> java(String main, List<String> arguments) {
        return java(
                root.resolve("tools/compare/target"), "rdb-compare", List.of(), main, arguments);
    }

    /** A client process of a driver in {@code rdb-compare}. */
    List<String> driver(String name, List<String> arguments) {
        return java(DRIVERS + name, arguments);
    }

    /** A Java process with what {@code rdb-compare-rheakv} knows, which are older libraries. */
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
        command.add(target.resolve(jar + ".jar").toString()); // which names its libraries
        command.add(main);
        command.addAll(arguments);
        return command;
    }

    static Path javaHome() {
        return Path.of(System.getProperty("java.home"));
    }

    /** Why a module's programs cannot be started. */
    Optional<String> notBuilt(String module) {
        Path jar = root.resolve("tools/" + module + "/target/rdb-" + module + ".jar");
        return Files.isRegularFile(jar)
                ? Optional.empty()
                : Optional.of("tools/" + module + " is not built: no " + jar);
    }
}
