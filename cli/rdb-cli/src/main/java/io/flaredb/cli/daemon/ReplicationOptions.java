package io.flaredb.cli.daemon;

import io.flaredb.cli.command.Converters;
import io.flaredb.server.StoreOptions;
import java.time.Duration;
import java.util.List;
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
            converter = ReadModeConverter.class,
            completionCandidates = ReadModeConverter.class,
            description =
                    "How a leader confirms its leadership before a read: read-index contacts a"
                            + " quorum; lease is faster but relies on bounded clock drift. Default:"
                            + " read-index.")
    private ReadMode readMode;

    @Option(
            names = "--election-timeout",
            paramLabel = "DURATION",
            defaultValue = "1s",
            converter = ElectionTimeoutConverter.class,
            description =
                    "Time without a heartbeat from the leader before followers start an election,"
                            + " from 100ms to 60s. Default: 1s.")
    private Duration electionTimeout;

    @Option(
            names = "--session-ttl",
            paramLabel = "DURATION",
            defaultValue = "10m",
            converter = SessionTtlConverter.class,
            description =
                    "How long the deduplication records of an idle client session are retained,"
                            + " from 1s to 1440m. A retry after they expire is rejected. If this is less than 5m, a client"
                            + " may be unable to learn the outcome of a write after a lost response. Default:"
                            + " 10m.")
    private Duration sessionTtl;

    @Option(
            names = "--snapshot-count",
            paramLabel = "N",
            defaultValue = "100000",
            converter = SnapshotCountConverter.class,
            description =
                    "Number of Raft log entries that triggers compaction of a region's log, from 1"
                            + " to 1000000000; 64 MiB of entries also triggers it. A replica that falls"
                            + " further behind receives a snapshot. Default: 100000.")
    private int snapshotCount;

    @Option(
            names = "--consistency-check-period",
            paramLabel = "DURATION",
            defaultValue = "24h",
            converter = CheckPeriodConverter.class,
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

    /** Returns these options as arguments for a child process. */
    public List<String> arguments() {
        return List.of(
                "--read-mode=" + Converters.Choice.name(readMode),
                "--election-timeout=" + electionTimeout.toMillis() + "ms",
                "--session-ttl=" + sessionTtl.toMillis() + "ms",
                "--consistency-check-period=" + consistencyCheckPeriod.toMillis() + "ms",
                "--snapshot-count=" + snapshotCount);
    }

    static final class ReadModeConverter extends Converters.Choice<ReadMode> {
        ReadModeConverter() {
            super(ReadMode.values());
        }
    }

    static final class ElectionTimeoutConverter extends Converters.Durations {
        ElectionTimeoutConverter() {
            super(Duration.ofMillis(100), Duration.ofSeconds(60), "100ms and 60s");
        }
    }

    static final class SessionTtlConverter extends Converters.Durations {
        SessionTtlConverter() {
            super(Duration.ofSeconds(1), Duration.ofDays(1), "1s and 1440m");
        }
    }

    static final class CheckPeriodConverter extends Converters.Durations {
        CheckPeriodConverter() {
            super(Duration.ofSeconds(1), Duration.ofDays(30), "1s and 720h");
        }
    }

    static final class SnapshotCountConverter extends Converters.Count {
        SnapshotCountConverter() {
            super(1_000_000_000);
        }
    }
}
