package io.flaredb.cli.jvm;

import com.sun.management.OperatingSystemMXBean;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * The resources of a machine, or the limits of a container or systemd unit.
 *
 * @param hasHugePages whether the kernel offers transparent huge pages
 */
public record MachineResources(long memoryBytes, int cores, boolean hasHugePages) {
    /** Returns the resources of this process. */
    public static MachineResources current() {
        var system = ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class);
        return new MachineResources(
                system.getTotalMemorySize(), system.getAvailableProcessors(), offersHugePages());
    }

    private static boolean offersHugePages() {
        try {
            return !Files.readString(Path.of("/sys/kernel/mm/transparent_hugepage/enabled"))
                    .contains("[never]");
        } catch (IOException _) {
            return false;
        }
    }
}
