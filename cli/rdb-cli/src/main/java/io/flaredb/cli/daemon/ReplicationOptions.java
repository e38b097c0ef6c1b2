package io.flaredb.cli.daemon;

import io.flaredb.cli.command.AtMost;
import io.flaredb.cli.command.Between;
import io.flaredb.server.StoreOptions;
import java.time.Duration;
import picocli.CommandLine.Option;

/** The options that configure Raft replication on a store. */
public final class ReplicationOptions {
    /** How a leader confirms its leadership before it serves a read. */
    enum ReadMode {
        READ_INDEX,
        LEASE
    }

    @Option(
            names = "--read-mode",
            paramLabel = "MODE",
            defaultValue = "read-index",
            description =
                    "How a leader confirms its leadership before a read: read-index contacts a"
                            + " quorum; lease is faster but relies on bounded clock drift. Default:"
                            + " read-index.")
    private ReadMode readMode;

    @Between(min = "100ms", max = "60s")
    @Option(
            names = "--election-timeout",
            defaultValue = "1s",
            description =
                    "Time without a heartbeat from the leader before followers start an election,"
                            + " from 100ms to 60s. Default: 1s.")
    private Duration electionTimeout;

    @Between(min = "1s", max = "1440m")
    @Option(
            names = "--session-ttl",
            defaultValue = "10m",
            description =
                    "How long the deduplication records of an idle client session are retained,"
                            + " from 1s to 1440m. A retry after they expire is rejected. If this is less than 5m, a client"
                            + " may be unable to learn the outcome of a write after a lost response. Default:"
                            + " 10m.")
    private Duration sessionTtl;

    @AtMost(1_000_000_000)
    @Option(
            names = "--snapshot-count",
            defaultValue = "100000",
            description =
                    "Number of Raft log entries that triggers compaction of a region's log, from 1"
                            + " to 1000000000; 64 MiB of entries also triggers it. A replica that falls"
                            + " further behind receives a snapshot. Default: 100000.")
    private int snapshotCount;

    @Between(min = "1s", max = "720h")
    @Option(
            names = "--consistency-check-period",
            defaultValue = "24h",
            description =
                    "How often each replica is compared with the other replicas of its region, from"
                            + " 1s to 720h. A store also compares its replicas after each start. Default: 24h.")
    private Duration consistencyCheckPeriod;

    public StoreOptions applyTo(StoreOptions options) {
        return options.withLeaseReads(readMode == ReadMode.LEASE)
                .withElectionTimeout(electionTimeout)
                .withSessionTtl(sessionTtl)
                .withSnapshotCount(snapshotCount)
                .withConsistencyCheckPeriod(consistencyCheckPeriod);
    }
}
