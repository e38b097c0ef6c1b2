package io.flaredb.it.fleet;

import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.Installation;
import io.flaredb.it.process.Node;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The memory and the file descriptors of a node. Works only on Linux. */
record NodeUsage(long liveHeapKib, long residentKib, long descriptors) {
    /** Pauses the node for a full garbage collection, after reading the other values. */
    static NodeUsage of(Node node) throws IOException {
        String pid = Long.toString(node.handle().pid());
        long residentKib =
                find("VmRSS:\\s+(\\d+)", Files.readString(Path.of("/proc", pid, "status")));
        long descriptors;
        try (Stream<Path> open = Files.list(Path.of("/proc", pid, "fd"))) {
            descriptors = open.count();
        }
        String jcmd = Path.of(Installation.java()).resolveSibling("jcmd").toString();
        String histogram =
                FlareProcess.start(List.of(jcmd, pid, "GC.class_histogram"), Map.of())
                        .awaitExit()
                        .stdout();
        return new NodeUsage(
                find("Total\\s+\\d+\\s+(\\d+)", histogram) / 1024, residentKib, descriptors);
    }

    private static long find(String regex, String text) {
        return Long.parseLong(
                Pattern.compile(regex).matcher(text).results().findFirst().orElseThrow().group(1));
    }

    String describeGrowthSince(NodeUsage idle) {
        long connections = descriptors - idle.descriptors;
        return "%d connections; live heap %s; resident %s"
                .formatted(
                        connections,
                        growth(idle.liveHeapKib, liveHeapKib, connections),
                        growth(idle.residentKib, residentKib, connections));
    }

    private static String growth(long fromKib, long toKib, long connections) {
        return "%d -> %d MiB (%d KiB each)"
                .formatted(
                        fromKib / 1024, toKib / 1024, (toKib - fromKib) / Math.max(1, connections));
    }
}
