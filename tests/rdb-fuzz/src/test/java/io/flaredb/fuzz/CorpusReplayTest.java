package io.flaredb.fuzz;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.fuzz.harness.FuzzHarness;
import io.flaredb.fuzz.harness.FuzzTarget;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Runs every fuzz target on its seeds and on the inputs that once revealed a defect. */
class CorpusReplayTest {
    private static final Path MODULE = Path.of(System.getProperty("basedir", "."));
    private static final Path CORPUS = MODULE.resolve("src/test/corpus");

    static List<String> targets() {
        return FuzzTargets.names();
    }

    @ParameterizedTest
    @MethodSource("targets")
    void targetHasNoFindingOnItsSeedsAndCorpus(String name, @TempDir Path directory)
            throws Exception {
        FuzzTarget target = FuzzTargets.create(name, directory);
        FuzzHarness harness = new FuzzHarness(target);
        try {
            target.prepare();
            List<byte[]> seeds = target.seeds();
            assertThat(seeds).isNotEmpty();
            for (int i = 0; i < seeds.size(); i++) {
                replay(harness, "seed " + i, seeds.get(i));
            }
            for (Path file : list(CORPUS.resolve(name))) {
                replay(harness, file.toString(), Files.readAllBytes(file));
            }
        } finally {
            harness.close();
        }
    }

    @Test
    void everyCorpusDirectoryBelongsToATarget() throws IOException {
        assertThat(list(CORPUS))
                .map(directory -> directory.getFileName().toString())
                .isSubsetOf(targets());
    }

    /** A target covers all methods of its service, so only a new service needs a new target. */
    @Test
    void everyGrpcServiceHasATarget() throws IOException {
        assertThat(servicesOf("server/rdb-etcd"))
                .containsExactlyInAnyOrder(
                        "Auth",
                        "Cluster",
                        "Election",
                        "KV",
                        "Lease",
                        "Lock",
                        "Maintenance",
                        "Watch");
        assertThat(servicesOf("protocol/rdb-proto"))
                .containsExactlyInAnyOrder(
                        "AddressProbe",
                        "Auth",
                        "PolicyDistribution",
                        "ClusterInit",
                        "FlareKv",
                        "FlareKvInternal",
                        "FlareLock",
                        "FlareRegion",
                        "FlareStore",
                        "FlareWatch",
                        "PdMembership",
                        "PeerProbe",
                        "PlacementDriver",
                        "Raft",
                        "PdRecovery",
                        "StoreCheckpoint",
                        "Tunnel");
    }

    private static List<String> servicesOf(String module) throws IOException {
        Pattern declaration = Pattern.compile("(?m)^service (\\w+)");
        List<String> services = new ArrayList<>();
        for (Path file : list(MODULE.resolve("../../" + module + "/src/main/protobuf"))) {
            declaration
                    .matcher(Files.readString(file))
                    .results()
                    .forEach(match -> services.add(match.group(1)));
        }
        return services;
    }

    private static void replay(FuzzHarness harness, String name, byte[] input) {
        try {
            harness.run(input);
        } catch (Exception | AssertionError e) {
            throw new AssertionError(name + " failed: " + e, e);
        }
    }

    private static List<Path> list(Path directory) throws IOException {
        if (!Files.isDirectory(directory)) {
            return List.of();
        }
        try (Stream<Path> files = Files.list(directory)) {
            return files.sorted().toList();
        }
    }
}
