package io.flaredb.bench.report;

import com.sun.management.OperatingSystemMXBean;
import java.lang.management.ManagementFactory;
import java.util.List;

/**
 * The hardware and JVM that ran a benchmark, which are needed to interpret its results.
 *
 * @param cores the number of CPU cores available to this process
 * @param memoryBytes the memory of the machine or container
 * @param os the name, version and architecture of the operating system
 * @param jvm the name and version of the load generator's JVM
 * @param jvmFlags the command-line flags of that JVM
 */
public record Machine(int cores, long memoryBytes, String os, String jvm, List<String> jvmFlags) {
    public Machine {
        jvmFlags = List.copyOf(jvmFlags);
    }

    /** Describes the current machine and JVM. */
    public static Machine here() {
        var system = ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class);
        return new Machine(
                Runtime.getRuntime().availableProcessors(),
                system.getTotalMemorySize(),
                "%s %s %s".formatted(system.getName(), system.getVersion(), system.getArch()),
                System.getProperty("java.vm.name") + " " + Runtime.version(),
                ManagementFactory.getRuntimeMXBean().getInputArguments());
    }
}
