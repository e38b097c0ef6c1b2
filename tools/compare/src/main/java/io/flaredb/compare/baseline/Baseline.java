package io.flaredb.compare.baseline;

import io.flaredb.bench.Target;
import io.flaredb.bench.Workload;
import java.nio.file.Path;
import java.util.List;

/** A component that is measured without FlareDB to give an upper bound on FlareDB's throughput. */
public enum Baseline {
    /** Sequential 512-byte writes, each followed by a sync. Bounds writes at concurrency 1. */
    DISK_SYNC("fdatasync, 512 B", Workload.PUT),
    /** Puts on plain RocksDB, with group commit by a single thread. */
    GROUP_COMMIT_PUT("RocksDB group commit: put", Workload.PUT),
    /** Like {@link #GROUP_COMMIT_PUT}, with a read and a version check before each write. */
    GROUP_COMMIT_CAS("RocksDB group commit: cas", Workload.CAS),
    /** One unary gRPC round trip per value, to another process. */
    UNARY_ECHO("gRPC unary echo", Workload.PUT),
    /** One message round trip per value on a single gRPC stream, to another process. */
    STREAM_ECHO("gRPC stream echo", Workload.PUT),
    /** Like {@link #STREAM_ECHO}, but all queued requests are batched into one message. */
    BATCHED_ECHO("gRPC stream echo, batched", Workload.TSO);

    private final String title;
    private final Workload workload;

    Baseline(String title, Workload workload) {
        this.title = title;
        this.workload = workload;
    }

    /** Returns the name used in reports. */
    public String title() {
        return title;
    }

    /** Returns the workload that measures this baseline. */
    public Workload workload() {
        return workload;
    }

    /** Returns the FlareDB workloads that this baseline bounds. */
    public List<Workload> bounds() {
        return switch (this) {
            case DISK_SYNC -> List.of(Workload.PUT, Workload.CAS);
            case GROUP_COMMIT_PUT -> List.of(Workload.PUT);
            case GROUP_COMMIT_CAS -> List.of(Workload.CAS);
            case UNARY_ECHO, STREAM_ECHO -> List.of(Workload.GET, Workload.PUT, Workload.CAS);
            case BATCHED_ECHO -> List.of(Workload.TSO);
        };
    }

    /**
     * Returns the concurrency levels to measure: the requested ones, or only 1 for the sequential
     * disk baseline.
     */
    List<Integer> inFlight(List<Integer> requested) {
        return this == DISK_SYNC ? List.of(1) : requested;
    }

    /**
     * Opens the target for this baseline.
     *
     * @param directory an existing directory on the disk under test; the caller deletes it
     * @param echoPort the port of an {@link EchoServer}
     */
    Target open(Path directory, int echoPort) {
        return switch (this) {
            case DISK_SYNC -> new DiskSyncTarget(directory);
            case GROUP_COMMIT_PUT -> new GroupCommitTarget(directory.resolve("put"));
            case GROUP_COMMIT_CAS -> new GroupCommitTarget(directory.resolve("cas"));
            case UNARY_ECHO -> new UnaryEchoTarget(echoPort);
            case STREAM_ECHO, BATCHED_ECHO -> new StreamEchoTarget(echoPort);
        };
    }
}
