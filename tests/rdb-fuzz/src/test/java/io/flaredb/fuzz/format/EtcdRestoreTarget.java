package io.flaredb.fuzz.format;

import com.google.protobuf.TextFormat;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.fuzz.harness.FuzzFields;
import io.flaredb.fuzz.harness.FuzzHarness;
import io.flaredb.fuzz.harness.FuzzTarget;
import io.flaredb.kv.apply.KvStateMachine;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RestoreStep;
import io.flaredb.kv.session.SessionCache;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.RegionBounds;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Fuzzes the records of an etcd key space in a backup. The fields of an input are alternating keys
 * and values. The state machine rejects the load, or it then applies requests to the key space.
 */
public final class EtcdRestoreTarget implements FuzzTarget, KvStateMachine.AdminHandler {
    private static final int ENTRIES_PER_ENGINE = 5_000;

    private static final List<Bytes> HISTORY =
            requests(
                    "lease_grant {ID: 7 TTL: 60} caller {user: 'u'}",
                    "put {key: 'a' value: '1'}",
                    "put {key: 'a' value: '2' lease: 7}",
                    "put {key: 'b' value: '3'}",
                    "put {key: 'c'}",
                    "policy_change {user_add {name: 'u'}}",
                    "delete_range {key: 'c'}");

    private static final List<Bytes> USE =
            requests(
                    "txn {compare {key: 'a' range_end: 'z' target: VALUE value: '2'} failure {request_put {key: 'c'}} failure {request_range {key: 'a' range_end: 'z'}}}",
                    "put {key: 'b' ignore_value: true ignore_lease: true prev_kv: true}",
                    "due_work {lease_ids: 7 sweep: true}",
                    "lease_renewal {ids: 7} caller {admin: true}",
                    "lease_revoke {ID: 7} caller {admin: true}",
                    "delete_range {key: 'a' range_end: 'z' prev_kv: true}",
                    "policy_change {role_delete {role: 'r'}}",
                    "policy_change {grant_role {user: 'u' role: 'root'}}",
                    "due_work {sweep: true}");

    private final Path directory;
    private @Nullable StorageEngine engine;
    private @Nullable KvStateMachine machine;
    private long index;
    private long attempt;
    private boolean intact;

    public EtcdRestoreTarget(Path directory) {
        this.directory = directory.resolve("store");
    }

    private static List<Bytes> requests(String... texts) {
        List<Bytes> payloads = new ArrayList<>();
        for (String text : texts) {
            try {
                payloads.add(
                        Bytes.wrap(TextFormat.parse(text, KeySpaceRequest.class).toByteArray()));
            } catch (TextFormat.ParseException e) {
                throw new IllegalArgumentException(e);
            }
        }
        return payloads;
    }

    @Override
    public List<byte[]> seeds() {
        Namespace namespace = EtcdServer.namespaceOf("seed");
        execute(namespace, HISTORY);
        List<byte[]> fields = new ArrayList<>();
        Objects.requireNonNull(engine)
                .extensions()
                .scan(
                        namespace.range(),
                        (key, value) ->
                                fields.addAll(
                                        List.of(
                                                key.slice(namespace.prefix().size(), key.size())
                                                        .unsafeArray(),
                                                value)));
        return List.of(FuzzFields.join(fields.toArray(byte[][]::new)));
    }

    @Override
    public void prepare() throws IOException {
        if (!intact || index >= ENTRIES_PER_ENGINE) {
            close();
            FuzzHarness.deleteTree(directory);
            engine = StorageEngine.open(directory, STORAGE);
            machine =
                    new KvStateMachine(
                            engine.replicas(),
                            new RegionId(1),
                            new RegionBounds(1, KeyRange.ALL),
                            null,
                            new SessionCache(HeapBudget.SESSION_CACHE.bytes()));
            index = 0;
            intact = true;
        }
    }

    @Override
    public void run(byte[] input) {
        Namespace namespace = EtcdServer.namespaceOf("n" + ++attempt);
        List<byte[]> fields = FuzzFields.split(input, 2);
        List<RawEntry> entries = new ArrayList<>();
        for (int i = 0; i + 1 < fields.size(); i += 2) {
            entries.add(
                    new RawEntry(
                            namespace.prefix().concat(Bytes.wrap(fields.get(i))),
                            Bytes.wrap(fields.get(i + 1))));
        }
        intact = false;
        for (RestoreStep step :
                List.of(
                        new RestoreStep.Close(1, attempt - 1),
                        new RestoreStep.Begin(1),
                        new RestoreStep.LoadExtensions(entries),
                        new RestoreStep.Open())) {
            apply(new Command.Restore(attempt, step));
        }
        try {
            execute(namespace, USE);
            new MvccReader(
                            Objects.requireNonNull(engine).extensions(),
                            new KeySpaceLayout(namespace))
                    .scanLeases(0, (id, lease) -> true);
            intact = true;
        } catch (DataCorruptionException e) {
            // A load checks each record, but cannot know whether a record that it refers to will
            // follow.
            if (!String.valueOf(e.getMessage()).contains("has lost")) {
                throw e;
            }
        }
    }

    private void execute(Namespace namespace, List<Bytes> requests) {
        requests.forEach(each ->
                apply(new Command.Extension(namespace, Command.Extension.Kind.DELETE, true, each)));
    }

    private void apply(Command command) {
        index++;
        Objects.requireNonNull(machine)
                .apply(
                        List.of(
                                new KvStateMachine.CommittedEntry(
                                        index,
                                        new RaftCommand.Stamped(
                                                index, new RaftCommand.Write(command)))),
                        this);
    }

    @Override
    public void updateRegion(Bytes descriptor) {
        // This target sends no administrative commands.
    }

    @Override
    public void computeHash(long checkId, long entryIndex) {
        // This target sends no administrative commands.
    }

    @Override
    public void close() {
        if (engine != null) {
            engine.close();
        }
    }
}
