package io.flaredb.rpc.poll;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * Whether Linux stops this process once it has used some processor time, as it does in a container
 * with a limit. Java tells only how many processors that comes to.
 */
final class CpuQuota {
    private CpuQuota() {}

    /**
     * Whether a control group of the process, or one above it, has a quota. What cannot be read has
     * none.
     *
     * @param root of the file system
     */
    static boolean isSet(Path root) {
        Path groups = root.resolve("sys/fs/cgroup");
        for (String line : lines(root.resolve("proc/self/cgroup"))) {
            String[] fields = line.split(":/?", 3); // number, controllers, path
            if (fields.length < 3) {
                continue;
            }
            if (fields[1].isEmpty() && isSet(groups, fields[2], "cpu.max")) { // version 2
                return true;
            }
            if (List.of(fields[1].split(",")).contains("cpu")
                    && isSet(groups.resolve("cpu"), fields[2], "cpu.cfs_quota_us")) {
                return true;
            }
        }
        return false;
    }

    /** Without a quota the file says "max" or -1. A container may see its own group as the top. */
    private static boolean isSet(Path top, String own, String file) {
        for (Path group = top.resolve(own);
                group != null && group.startsWith(top);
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
            return List.of(); // no Linux, or no such controller
        }
    }
}
