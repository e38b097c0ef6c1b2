package io.flaredb.raft.group;

import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.storage.RocksStatistic;
import io.flaredb.storage.engine.ReplicaStorage;
import io.flaredb.storage.engine.StorageEngine;
import io.micrometer.core.instrument.Timer;
import java.util.concurrent.TimeUnit;

/** Registers the metrics of the disk, the Raft log and RocksDB for a host's data directory. */
final class StorageMetrics {
    private record Definition(String name, String description) {}

    private StorageMetrics() {}

    static void register(MetricGroup metrics, StorageEngine engine) {
        ReplicaStorage replicas = engine.replicas();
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
                () -> replicas.notWritableReason() == null);

        Timer fsyncs = metrics.timer("flaredb.raft.log.fsync.duration", "Fsyncs of the Raft log");
        replicas.observeLogFsyncs(nanos -> fsyncs.record(nanos, TimeUnit.NANOSECONDS));
        metrics.gauge(
                "flaredb.raft.log.busy.seconds",
                "How long the current write or fsync of the Raft log has been running",
                () -> replicas.logBusyNanos() / 1e9);
        metrics.gauge(
                "flaredb.raft.log.size.bytes",
                "Approximate disk space of the Raft logs",
                () -> (double) replicas.logSizeBytes());

        for (RocksStatistic statistic : RocksStatistic.values()) {
            Definition definition = definitionOf(statistic);
            metrics.gauge(
                    definition.name(),
                    definition.description(),
                    () -> (double) engine.statistic(statistic));
        }
    }

    private static Definition definitionOf(RocksStatistic statistic) {
        return switch (statistic) {
            case SST_BYTES ->
                    new Definition("flaredb.rocksdb.sst.size.bytes", "Size of the live SST files");
            case LEVEL0_FILES ->
                    new Definition(
                            "flaredb.rocksdb.level0.files",
                            "SST files on level 0 of the column family that has the most");
            case MEMTABLE_BYTES ->
                    new Definition(
                            "flaredb.rocksdb.memtable.size.bytes",
                            "Size of the unflushed memtables");
            case BLOCK_CACHE_BYTES ->
                    new Definition(
                            "flaredb.rocksdb.block.cache.usage.bytes",
                            "Memory that the block cache uses");
            case PENDING_COMPACTION_BYTES ->
                    new Definition(
                            "flaredb.rocksdb.pending.compaction.bytes",
                            "Estimated data that compactions have to rewrite");
            case RUNNING_COMPACTIONS ->
                    new Definition(
                            "flaredb.rocksdb.running.compactions", "Compactions that are running");
            case RUNNING_FLUSHES ->
                    new Definition("flaredb.rocksdb.running.flushes", "Flushes that are running");
            case WRITE_STALL ->
                    new Definition(
                            "flaredb.rocksdb.write.stall",
                            "1 while RocksDB delays or stops writes");
            case BACKGROUND_ERRORS ->
                    new Definition(
                            "flaredb.rocksdb.background.errors",
                            "Flushes and compactions that have failed since RocksDB was opened");
        };
    }
}
