package io.flaredb.raft.log;

import com.google.common.collect.Lists;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.shaded.jraft.entity.EnumOutter.EntryType;
import io.flaredb.shaded.jraft.entity.LogEntry;
import io.flaredb.shaded.jraft.entity.LogId;
import io.flaredb.shaded.jraft.entity.PeerId;
import io.flaredb.shaded.jraft.entity.RaftOutter.SnapshotMeta;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.RaftLog;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Inspects a replica's stored Raft log, and extends it without consensus for a split or an unsafe
 * recovery. JRaft's {@code resetPeers} is not sufficient for that, because it changes only memory.
 */
public final class RaftLogEditor {
    /** The term in which the child of a split starts. It has no leader. */
    public static final long SEED_TERM = 1;

    private static final int ENTRIES_PER_APPEND = 256;

    private final StorageEngine engine;
    private final RegionId region;
    private final RaftLog log;

    /**
     * The end of a replica's log.
     *
     * @param term the highest term that the replica has seen
     * @param lastIndex the last entry in the log or in an installed snapshot, or 0
     * @param voters the latest configuration, which may be uncommitted; empty if there is none
     * @param oldVoters the previous voters if that configuration is joint, and otherwise empty
     */
    public record Summary(
            long term,
            long lastTerm,
            long lastIndex,
            List<RaftPeer> voters,
            List<RaftPeer> oldVoters) {}

    public RaftLogEditor(StorageEngine engine, RegionId region) {
        this.engine = engine;
        this.region = region;
        this.log = engine.raftLogs().log(region);
    }

    /** Describes the log. The replica may be running, in which case the result may be outdated. */
    public Summary summarize() {
        SnapshotMeta snapshot = snapshot();
        LogEntry last = read(log.lastIndex());
        List<Long> configurations = log.configurations();
        LogEntry configuration =
                configurations.isEmpty()
                                || configurations.getLast() <= snapshot.getLastIncludedIndex()
                        ? null
                        : read(configurations.getLast());
        return new Summary(
                log.hardState().term(),
                Math.max(snapshot.getLastIncludedTerm(), last == null ? 0 : last.getId().getTerm()),
                lastIndex(),
                configuration == null
                        ? parse(snapshot.getPeersList())
                        : peers(configuration.getPeers()),
                configuration == null
                        ? parse(snapshot.getOldPeersList())
                        : peers(configuration.getOldPeers()));
    }

    /**
     * Returns the position of the joint entry that began a peer's removal, or of the snapshot that
     * replaced that entry. The position is committed, because a leader appends the final
     * configuration only afterwards. The replica may be running.
     *
     * @return null unless the latest configuration entry is the final one of that removal
     */
    public @Nullable LogId jointEntryOfRemoval(RaftPeer peer) {
        List<Long> indexes = log.configurations();
        LogEntry latest = indexes.isEmpty() ? null : read(indexes.getLast());
        if (latest == null
                || latest.getType() != EntryType.ENTRY_TYPE_CONFIGURATION // after a truncation
                || peers(latest.getPeers()).contains(peer)
                || !peers(latest.getOldPeers()).isEmpty()) {
            return null;
        }
        LogEntry previous = indexes.size() < 2 ? null : read(indexes.get(indexes.size() - 2));
        if (previous != null) {
            return peers(previous.getOldPeers()).contains(peer) ? previous.getId() : null;
        }
        SnapshotMeta snapshot = snapshot();
        return parse(snapshot.getOldPeersList()).contains(peer)
                ? new LogId(snapshot.getLastIncludedIndex(), snapshot.getLastIncludedTerm())
                : null;
    }

    /**
     * Reads the commands that the replica has not applied, in order. The replica must be stopped.
     */
    public void forEachUnapplied(Consumer<byte[]> reader) {
        long first = Math.max(log.firstIndex(), engine.appliedIndex(region) + 1);
        for (long index = first; index <= log.lastIndex(); index++) {
            LogEntry entry = Objects.requireNonNull(read(index));
            if (entry.getType() == EntryType.ENTRY_TYPE_DATA) {
                reader.accept(commandOf(entry));
            }
        }
    }

    /**
     * Replaces the command of every stored entry, durably on return. An interrupted call may have
     * replaced any of them. The replica must be stopped.
     */
    public void rewriteCommands(UnaryOperator<byte[]> rewrite) {
        log.rewrite((index, stored) -> {
            LogEntry entry = EngineLogStorage.decode(index, stored);
            if (entry.getType() != EntryType.ENTRY_TYPE_DATA) {
                return stored;
            }
            byte[] command = commandOf(entry);
            byte[] rewritten = rewrite.apply(command);
            if (Arrays.equals(rewritten, command)) {
                return stored;
            }
            entry.setData(ByteBuffer.wrap(rewritten));
            return EngineLogStorage.encode(List.of(entry)).getFirst().bytes();
        });
    }

    private static byte[] commandOf(LogEntry entry) {
        byte[] command = new byte[entry.getData().remaining()];
        entry.getData().get(command);
        return command;
    }

    /**
     * Durably appends commands and then a configuration with a single voter. When that voter
     * starts, it commits the whole log and applies it before it accepts a proposal. The replica
     * must be stopped. An interrupted call can be repeated if the commands are safe to apply twice.
     *
     * @param minTerm the lowest term for the new entries
     */
    public void forceSingleVoter(RaftPeer voter, long minTerm, List<byte[]> commands) {
        long term = Math.max(minTerm, log.hardState().term() + 1);
        log.save(new HardState(term, ""));
        skipToEndOfSnapshot(voter, term);

        List<LogEntry> entries = new ArrayList<>();
        for (byte[] command : commands) {
            LogEntry entry = new LogEntry(EntryType.ENTRY_TYPE_DATA);
            entry.setData(ByteBuffer.wrap(command));
            entries.add(entry);
        }
        // JRaft reports only joint entries to the state machine. Without one, the group would keep
        // the former voters as its members.
        List<PeerId> voters = List.of(PeerIdCodec.of(voter));
        LogEntry joint = configurationOf(voters);
        joint.setOldPeers(voters);
        entries.add(joint);
        entries.add(configurationOf(voters));
        Lists.partition(entries, ENTRIES_PER_APPEND).forEach(part -> append(term, part));
    }

    /**
     * Starts an empty log after a snapshot, so that a replica that is added later receives the
     * existing data.
     */
    public void seed(long index, List<RaftPeer> voters) {
        restartAfter(index, SEED_TERM, voters);
        log.save(new HardState(SEED_TERM, ""));
    }

    private void restartAfter(long index, long term, List<RaftPeer> voters) {
        SnapshotMeta.Builder meta =
                SnapshotMeta.newBuilder().setLastIncludedIndex(index).setLastIncludedTerm(term);
        voters.forEach(voter -> meta.addPeers(PeerIdCodec.of(voter).toString()));
        log.saveSnapshot(meta.build().toByteArray());
        log.reset(index + 1);
    }

    private static LogEntry configurationOf(List<PeerId> voters) {
        LogEntry entry = new LogEntry(EntryType.ENTRY_TYPE_CONFIGURATION);
        entry.setPeers(voters);
        return entry;
    }

    /**
     * An installed snapshot can contain the effects of entries that the log has not received. New
     * entries at those indexes would count as applied and be skipped.
     */
    private void skipToEndOfSnapshot(RaftPeer voter, long term) {
        long end = lastIndex();
        if (end > log.lastIndex()) {
            engine.replicas().flush();
            restartAfter(end, term, List.of(voter));
        }
    }

    private void append(long term, List<LogEntry> entries) {
        long first = log.lastIndex() + 1;
        for (int i = 0; i < entries.size(); i++) {
            entries.get(i).setId(new LogId(first + i, term));
        }
        log.append(first, EngineLogStorage.encode(entries));
    }

    private long lastIndex() {
        return Math.max(
                log.lastIndex(),
                Math.max(snapshot().getLastIncludedIndex(), engine.appliedIndex(region)));
    }

    private @Nullable LogEntry read(long index) {
        byte[] stored = log.read(index);
        return stored == null ? null : EngineLogStorage.decode(index, stored);
    }

    private SnapshotMeta snapshot() {
        byte[] stored = log.snapshot();
        try {
            return stored == null
                    ? SnapshotMeta.getDefaultInstance()
                    : SnapshotMeta.parseFrom(stored);
        } catch (IOException e) {
            throw new DataCorruptionException(
                    "the snapshot metadata of region " + region + " is corrupt", e);
        }
    }

    private static List<RaftPeer> parse(List<String> ids) {
        return ids.stream().map(PeerIdCodec::parse).toList();
    }

    private static List<RaftPeer> peers(@Nullable List<PeerId> ids) {
        return ids == null ? List.of() : ids.stream().map(PeerIdCodec::peer).toList();
    }
}
