package io.flaredb.cli.jvm;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The JVM flags and the allocator's variables of a server. Each one yields to the user's flags that
 * decide the same thing, and to no others.
 */
public final class ServerJvm {
    /** The memory that a server needs. */
    public static final long MIN_MEBIBYTES = 512;

    private static final long SMALL_BELOW_MEBIBYTES = 2048;
    private static final long MAX_HEAP_MEBIBYTES = 4096;
    private static final String NETTY = "-Dio.grpc.netty.shaded.io.netty.";

    private final UserFlags user;
    private final long mebibytes;
    private final List<String> flags = new ArrayList<>();
    private final Map<String, String> variables = new HashMap<>();

    /**
     * Sizes the JVM from the figure from which {@code StorageOptions} sizes the caches.
     *
     * @param memoryBytes the setting {@code memory}, which lowers the machine's
     */
    public ServerJvm(MachineResources machine, long memoryBytes, UserFlags user) {
        this.user = user;
        mebibytes = Math.min(memoryBytes, machine.memoryBytes()) >> 20;
        add("-XX:+ExitOnOutOfMemoryError");
        // Netty's leak detector samples one buffer in 128 and costs up to 2% of the CPU time.
        add(NETTY + "leakDetection.level=disabled");
        // Each glibc malloc arena retains memory that RocksDB has freed. Two arenas are enough.
        variables.put("MALLOC_ARENA_MAX", "2");
        sizeHeap();
        tuneCollector();
        long cores = machine.cores();
        if (mebibytes < SMALL_BELOW_MEBIBYTES) {
            saveNativeMemory();
            cores = limitCores(cores);
        } else if (machine.hasHugePages()) {
            add("-XX:+UseTransparentHugePages");
        }
        long givenCores = user.number("ActiveProcessorCount");
        tuneFor(givenCores > 0 ? givenCores : cores);
    }

    private void sizeHeap() {
        if (user.sets("MaxHeapSize", "MaxRAM", "MaxRAMPercentage", "ErgoHeapSizeLimit")
                || user.enables("AggressiveHeap")) {
            return;
        }
        // A quarter of 512 MiB cannot hold the copies of the largest request. G1 grows a heap that
        // is far below its maximum eagerly, regardless of GCTimeRatio.
        long heap =
                mebibytes < SMALL_BELOW_MEBIBYTES
                        ? 64 + mebibytes * 7 / 32
                        : Math.min(mebibytes / 4, MAX_HEAP_MEBIBYTES);
        // The JVM rejects a maximum below these.
        for (String size : List.of("InitialHeapSize", "MinHeapSize", "SoftMaxHeapSize")) {
            heap = Math.max(heap, Math.ceilDiv(user.number(size), 1 << 20));
        }
        add("-XX:MaxHeapSize=" + heap + "m");
        if (!user.sets("MinHeapSize", "InitialRAMPercentage", "NewSize")) {
            add("-XX:InitialHeapSize=64m");
        }
    }

    private void tuneCollector() {
        // In a small container, the default collector stops the server for a full collection.
        if (!user.enables(
                "UseSerialGC",
                "UseParallelGC",
                "UseZGC",
                "UseShenandoahGC",
                "UseEpsilonGC",
                "AggressiveHeap")) {
            add("-XX:+UseG1GC");
        }
        // Allow a third of the time for GC (default: 1/13) before the heap grows. Otherwise the
        // heap grows to several times the live data.
        add("-XX:GCTimeRatio=2");
        // G1 starts marking at 45% of the heap, so with less free space it would mark continuously.
        if (!user.sets("MaxHeapFreeRatio")) {
            add("-XX:MinHeapFreeRatio=60");
        }
        // A concurrent cycle after two minutes without a collection returns the heap of a burst.
        add("-XX:G1PeriodicGCInterval=120000");
    }

    private void saveNativeMemory() {
        if (!user.sets(
                "InitialCodeCacheSize",
                "NonNMethodCodeHeapSize",
                "NonProfiledCodeHeapSize",
                "ProfiledCodeHeapSize")) {
            add("-XX:ReservedCodeCacheSize=" + (32 + mebibytes / 16) + "m");
        }
        // At its preferred address, 33 MiB more of the class cache stay unmodified, so the kernel
        // can reclaim them.
        flags.add("-XX:+UnlockDiagnosticVMOptions");
        add("-XX:ArchiveRelocationMode=0");
        // With a fixed threshold, glibc returns memtables and large buffers to the kernel when they
        // are freed.
        variables.put("MALLOC_MMAP_THRESHOLD_", "131072");
        add("-XX:TrimNativeHeapInterval=5000");
    }

    /**
     * Threads, compilers and Netty's arenas grow with the cores, and a small container may see all
     * of a large host.
     */
    private long limitCores(long cores) {
        long limit = Math.max(1, mebibytes / 128);
        if (cores > limit) {
            add("-XX:ActiveProcessorCount=" + limit);
        }
        return Math.min(cores, limit);
    }

    /** Less inlining saves compilation, which competes with the requests if the cores are few. */
    private void tuneFor(long cores) {
        if (cores > 4) {
            add("-XX:InlineSmallCode=1000");
            return;
        }
        add("-XX:InlineSmallCode=700", "-XX:FreqInlineSize=100", "-XX:MaxInlineLevel=7");
        // Profiling code is slow, so profile no further methods while C2 has a backlog.
        add("-XX:Tier3DelayOn=0", "-XX:Tier3DelayOff=0");
        // Compile periodic tasks early. An idle processor has cold caches, which slow the
        // interpreter most.
        add("-XX:Tier0InvokeNotifyFreqLog=3");
        add("-XX:Tier3InvocationThreshold=8", "-XX:Tier3MinInvocationThreshold=8");
        // Profile and optimize them later, which an idle node would otherwise do for minutes.
        add("-XX:Tier2InvokeNotifyFreqLog=12", "-XX:Tier3InvokeNotifyFreqLog=12");
        // gRPC's shared event loops carry only pings and calls to the PD or for administration.
        add(NETTY + "eventLoopThreads=1");
        // G1's refinement thread wakes often, and has no spare core to run on.
        add("-XX:G1ConcRefinementThreads=0");
    }

    private void add(String... defaults) {
        for (String flag : defaults) {
            if (!user.overrides(flag)) {
                flags.add(flag);
            }
        }
    }

    /** Returns the memory that the server may use. */
    public long mebibytes() {
        return mebibytes;
    }

    /** Returns the flags of the command line, which end with the user's. */
    public List<String> flags() {
        List<String> all = new ArrayList<>(flags);
        all.addAll(user.commandLine());
        return all;
    }

    /** Returns the defaults of environment variables. */
    public Map<String, String> variables() {
        return Map.copyOf(variables);
    }

    /** Returns false if the JVM would reject an ahead-of-time cache beside the user's flags. */
    public boolean acceptsCache() {
        return !user.sets(
                "-Xshare",
                "SharedArchiveFile",
                "SharedClassListFile",
                "DumpLoadedClassList",
                "ArchiveClassesAtExit",
                "AOTCache",
                "AOTCacheOutput",
                "AOTConfiguration",
                "AOTMode");
    }
}
