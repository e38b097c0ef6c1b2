package io.flaredb.raft.group;

import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.storage.RocksStatistic;
import io.flaredb.storage.engine.StorageEngine;
import io.micrometer.core.instrument.Timer;
import java.util.concurrent.TimeUnit;

/** Registers the metrics of the disk, the Raft log and RocksDB for a host's data directory. */
final class StorageMetrics {

    private StorageMetrics() {}

    static void register(MetricGroup metrics, StorageEngine engine) {
        metrics.gauge(
                "flaredb.disk.capacity.bytes",
                "Capacity of the data directory's disk",
                () -> (double) engine.stats().diskBytes());
        metrics.gauge(
                "flaredb.disk.available.bytes",
                "Free space on the data directory's disk",
                () -> (double) engine.stats().freeDiskBytes());
        metrics.flag(
                "flaredb.disk.writable",
                "0 while writes are rejected because the disk is full or has failed",
                () -> engine.spaceGuard().notWritableReason() == null);

        Timer fsyncs = metrics.timer("flaredb.raft.log.fsync.duration", "Fsyncs of the Raft log");
        engine.raftLogs().observeFsyncs(nanos -> fsyncs.record(nanos, TimeUnit.NANOSECONDS));
        metrics.gauge(
                "flaredb.raft.log.busy.seconds",
                "How long the current write or fsync of the Raft log has been running",
                () -> engine.raftLogs().busyNanos() / 1e9);
        metrics.gauge(
                "flaredb.raft.log.size.bytes",
                "Approximate disk space of the Raft logs",
                () -> (double) engine.raftLogs().sizeBytes());

        for (RocksStatistic statistic : RocksStatistic.values()) {
            metrics.gauge(
                    statistic.metricName(),
                    statistic.description(),
                    () -> (double) engine.statistic(statistic));
        }
    }
}
