package io.flaredb.rpc.poll;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * Detects whether Linux throttles this process with a cgroup CPU quota, as in a container with a
 * CPU limit. The JVM exposes only the equivalent number of cores.
 */
final class CpuQuota {
    private CpuQuota() {}

    /**
     * Returns whether one of the process's cgroups or their ancestors has a quota. Unreadable files
     * count as no quota.
     *
     * @param root the root of the file system
     */
    static boolean isSet(Path root) {
        Path groups = root.resolve("sys/fs/cgroup");
        for (String line : lines(root.resolve("proc/self/cgroup"))) {
            String[] fields = line.split(":/?", 3); // hierarchy ID, controllers, path
            if (fields.length < 3) {
                continue;
            }
            if (fields[1].isEmpty() && isSet(groups, fields[2], "cpu.max")) { // cgroup v2
                return true;
            }
            if (List.of(fields[1].split(",")).contains("cpu")
                    && isSet(groups.resolve("cpu"), fields[2], "cpu.cfs_quota_us")) {
                return true;
            }
        }
        return false;
    }

    /**
     * Without a quota, the file contains "max" or -1. In a container, the process's cgroup may be
     * mounted as the root.
     */
    private static boolean isSet(Path mount, String cgroupPath, String file) {
        for (Path group = mount.resolve(cgroupPath);
                group != null && group.startsWith(mount);
                group = group.getParent()) {
            if (lines(group.resolve(file)).stream().anyMatch(line -> line.matches("\\d.*"))) {
                return true;
            }
        }
        return false;
    }

    private static List<String> lines(Path file) {
        try {
            return Files.readAllLines(file);
        } catch (IOException e) {
            return List.of(); // Not Linux, or the controller is not mounted.
        }
    }
}
