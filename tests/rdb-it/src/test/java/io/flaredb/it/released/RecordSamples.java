package io.flaredb.it.released;

import static io.flaredb.bytes.Bytes.utf8;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.apply.KvStateMachine;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.kv.session.SessionCache;
import io.flaredb.pd.metadata.AdmittedSplit;
import io.flaredb.pd.metadata.MemberList;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.PolicyState;
import io.flaredb.pd.metadata.RecoveryState;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.pd.replication.MetadataEntry;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.ClusterConfig;
import io.flaredb.proto.pd.RegionRecovery;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.ScheduledStep;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.server.history.ChangeHistory;
import io.flaredb.server.history.HistoryRetention;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ProcessRole;
import io.flaredb.storage.meta.RegionBounds;
import io.flaredb.storage.meta.StoreIdentity;
import io.flaredb.storage.raftlog.CommitPosition;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.RaftLog;
import java.lang.reflect.Method;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;

/** Writes records of every kind with the real state machine, and lists their stored bytes. */
final class RecordSamples {
    private static final RegionId REGION = new RegionId(7);
    private static final RegionId CHILD = new RegionId(8);
    private static final Bytes VALUE = utf8("value");
    private static final long NOW_MILLIS = 1_000;
    private static final int MAX_LISTED_BYTES = 600;

    private final StorageEngine engine;
    private final KvStateMachine machine;
    private final ChangeHistory history;

    private RecordSamples(StorageEngine engine, HistoryRetention retention) {
        this.engine = engine;
        this.history = new ChangeHistory(engine, REGION, retention);
        this.machine =
                new KvStateMachine(
                        engine.replicas(),
                        REGION,
                        new RegionBounds(1, KeyRange.ALL),
                        history,
                        new SessionCache(1 << 20));
    }

    static List<String> ofStore(Path directory) throws RocksDBException {
        ServerEnvironment environment = ServerEnvironment.DEFAULT;
        try (StorageEngine engine = StorageEngine.open(directory, StorageOptions.defaults());
                HistoryRetention retention =
                        new HistoryRetention(
                                environment.scheduler(),
                                engine.diskSpace(),
                                1 << 20,
                                Duration.ofHours(1),
                                () -> NOW_MILLIS,
                                environment.newMetricGroup(),
                                _ -> {})) {
            RecordSamples samples = new RecordSamples(engine, retention);
            samples.writeMetadata();
            samples.writeKeys();
            samples.writeTrackedLeases();
            samples.writeEtcd();
            samples.split();
            samples.writeTransactions();
            engine.replicas().flush();
        }
        List<String> lines = new ArrayList<>();
        list(directory, "data", lines);
        list(directory.resolve("raft"), "log", lines);
        return lines;
    }

    private void writeMetadata() {
        engine.writeIdentity(new StoreIdentity(ProcessRole.STORE, new UUID(1, 2), 3, 4));
        engine.putRegion(REGION, VALUE.toByteArray());
        RaftLog log = engine.raftLogs().log(REGION);
        var entry = new RaftLog.Entry(VALUE.toByteArray(), true);
        log.append(1, List.of(entry, entry));
        log.truncatePrefix(2);
        log.save(new CommitPosition(3, 4, 2));
        log.save(new HardState(5, "vote"));
        log.saveSnapshot(VALUE.toByteArray());
    }

    private void writeKeys() {
        apply(new RaftCommand.MarkWatched());
        var granted =
                (CommandResult.LeaseGranted) write(new Command.GrantLease(1, 2, 3, 4, "o", false));
        write(new Command.RawPut(utf8("raw"), VALUE));
        put("permanent", VALUE, ExpiryChange.KEEP);
        put("expiring", VALUE, new ExpiryChange.After(9));
        put("leased", VALUE, new ExpiryChange.Attach(granted.leaseId()));
        put("large", utf8("x".repeat(20_000)), new ExpiryChange.After(9));
        put("deleted", VALUE, ExpiryChange.KEEP);
        write(new Command.CasDelete(utf8("deleted")));
        put("revoked", VALUE, new ExpiryChange.Attach(granted.leaseId()));
        var attachment =
                new RaftCommand.ExpireAttached.Attachment(utf8("revoked"), granted.leaseId());
        apply(new RaftCommand.ExpireAttached(List.of(attachment)));
        for (int sequence = 1; sequence <= 2; sequence++) {
            apply(
                    new RaftCommand.IdempotentWrite(
                            new ClientRequestId(1, NOW_MILLIS, sequence, 1, 5),
                            NOW_MILLIS,
                            new Command.CasIncrement(utf8("counter"), 1, ExpiryChange.KEEP)));
        }
    }

    /** Also pins how the state machine widens and joins the ranges of a lease. */
    private void writeTrackedLeases() {
        for (String name : List.of("live", "ended")) {
            var granted =
                    (CommandResult.LeaseGranted)
                            write(new Command.GrantLease(2, 2, 9, 9, "o", true));
            int keys = name.equals("live") ? 4 : 5;
            for (int i = 0; i < keys; i++) {
                put(name + "/" + i, VALUE, new ExpiryChange.Attach(granted.leaseId()));
            }
            if (name.equals("ended")) {
                write(new Command.RevokeLease(granted.leaseId(), null, true));
            }
        }
        var crowded =
                (CommandResult.LeaseGranted) write(new Command.GrantLease(3, 2, 9, 9, "", true));
        List<KeyRange> ranges =
                Stream.of("a1", "a2", "b1", "c1")
                        .map(start -> KeyRange.startingWith(utf8(start + "x".repeat(140))))
                        .toList();
        write(
                new Command.AddLeaseRanges(
                        List.of(new Command.AddLeaseRanges.Addition(crowded.leaseId(), ranges))));
    }

    private void writeEtcd() {
        var request = KeySpaceRequest.newBuilder();
        request.getLeaseGrantBuilder().setID(1).setTTL(60);
        writeEtcd(request);
        request.getPutBuilder().setKey(ByteString.copyFromUtf8("k")).setLease(1);
        request.getPutBuilder().setValue(ByteString.copyFromUtf8("v"));
        writeEtcd(request);
        request.getPutBuilder().setValue(ByteString.copyFromUtf8("x".repeat(5_000)));
        writeEtcd(request);
        request.getPutBuilder().clear().setKey(ByteString.copyFromUtf8("deleted"));
        writeEtcd(request);
        request.getDeleteRangeBuilder().setKey(ByteString.copyFromUtf8("deleted"));
        writeEtcd(request);
        request.getPolicyChangeBuilder().getRoleAddBuilder().setName("role");
        writeEtcd(request);
    }

    private void writeEtcd(KeySpaceRequest.Builder request) {
        write(
                new Command.Extension(
                        Namespace.of("etcd", "n"),
                        Command.Extension.Kind.WRITE,
                        true,
                        Bytes.wrap(request.build().toByteArray())));
    }

    private void split() {
        apply(new RaftCommand.Split(CHILD, utf8("z"), VALUE));
    }

    private void writeTransactions() {
        for (String key : List.of("decided", "prepared")) {
            var batch =
                    new Command.CasBatch(
                            List.of(new CasStep.Put(utf8(key), VALUE, ExpiryChange.KEEP)));
            write(
                    new Command.Prepare(
                            new UUID(1, key.length()), utf8(key), batch, List.of(), true));
        }
        write(
                new Command.Decide(
                        new UUID(1, "decided".length()),
                        new CommandResult.Committed(3),
                        List.of(utf8("z"))));
    }

    private void put(String key, Bytes value, ExpiryChange expiry) {
        write(new Command.CasPut(utf8(key), value, expiry));
    }

    private CommandResult write(Command command) {
        var completed = (ApplyResult.Completed) apply(new RaftCommand.Write(command));
        return ((DedupResult.Applied) completed.outcome()).result();
    }

    private ApplyResult apply(RaftCommand command) {
        var entry =
                new KvStateMachine.CommittedEntry(
                        engine.appliedIndex(REGION) + 1,
                        new RaftCommand.Stamped(NOW_MILLIS, command));
        ApplyResult result = machine.apply(List.of(entry), new NoAdministration()).getFirst();
        assertThat(result).isInstanceOfAny(ApplyResult.Completed.class, ApplyResult.Done.class);
        return result;
    }

    private static final class NoAdministration implements KvStateMachine.AdminHandler {
        @Override
        public void updateRegion(Bytes descriptor) {}

        @Override
        public void computeHash(long checkId, long index) {}
    }

    private static void list(Path directory, String instance, List<String> lines)
            throws RocksDBException {
        List<ColumnFamilyDescriptor> families;
        try (Options options = new Options()) {
            families =
                    RocksDB.listColumnFamilies(options, directory.toString()).stream()
                            .map(ColumnFamilyDescriptor::new)
                            .toList();
        }
        List<ColumnFamilyHandle> handles = new ArrayList<>();
        try (RocksDB rocks = RocksDB.openReadOnly(directory.toString(), families, handles)) {
            for (ColumnFamilyHandle handle : handles) {
                String family = instance + "/" + new String(handle.getName(), UTF_8);
                lines.add("column family " + family);
                try (handle;
                        RocksIterator entries = rocks.newIterator(handle)) {
                    for (entries.seekToFirst(); entries.isValid(); entries.next()) {
                        lines.add("  " + hex(entries.key()) + " = " + hex(entries.value()));
                    }
                }
            }
        }
    }

    static List<String> ofPlacementDriver() {
        Region region = Region.newBuilder().setId(1).build();
        var split = new AdmittedSplit(1, 2, VALUE);
        List<RawEntry> records =
                List.of(
                        MetadataCodec.accessPolicy(
                                new PolicyState(
                                        AccessPolicy.newBuilder().setRevision(1).build(),
                                        List.of(2L))),
                        MetadataCodec.admittedSplit(split),
                        MetadataCodec.clusterVersion(1),
                        MetadataCodec.config(ClusterConfig.newBuilder().setReplicas(1).build()),
                        MetadataCodec.endedSplit(split),
                        MetadataCodec.endedStep(1),
                        MetadataCodec.finishedRecovery(1),
                        MetadataCodec.lastBackup(1),
                        MetadataCodec.lostStores(new RecoveryState(1, List.of(2L), Map.of())),
                        MetadataCodec.members(MemberList.EMPTY.with(1, "a:1")),
                        MetadataCodec.nextPeerId(1),
                        MetadataCodec.nextStoreId(1),
                        MetadataCodec.recovery(
                                RegionRecovery.newBuilder().setRegion(region).build()),
                        MetadataCodec.region(RegionRoute.newBuilder().setRegion(region).build()),
                        MetadataCodec.removedRegion(1),
                        MetadataCodec.removedStore(1),
                        MetadataCodec.step(ScheduledStep.newBuilder().setRegionId(1).build()),
                        MetadataCodec.store(new StoreRecord(1, new UUID(2, 3), "a:1", 4)),
                        MetadataCodec.tsoHighWaterMark(1));
        assertThat(MetadataCodec.class.getMethods())
                .as("every kind of record has a sample")
                .filteredOn(method -> method.getReturnType() == RawEntry.class)
                .extracting(Method::getName)
                .satisfies(names -> assertThat(Set.copyOf(names)).hasSameSizeAs(records));
        return records.stream()
                .map(record -> "pd entry " + hex(new MetadataEntry(9, List.of(record)).encode()))
                .toList();
    }

    private static String hex(byte[] bytes) {
        return bytes.length <= MAX_LISTED_BYTES
                ? HexFormat.of().formatHex(bytes)
                : "%s... (%d bytes, hash %x)"
                        .formatted(
                                HexFormat.of().formatHex(bytes, 0, 64),
                                bytes.length,
                                Arrays.hashCode(bytes));
    }
}
