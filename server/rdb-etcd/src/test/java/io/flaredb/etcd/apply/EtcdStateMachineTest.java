package io.flaredb.etcd.apply;

import static io.flaredb.etcd.EtcdRequests.delete;
import static io.flaredb.etcd.EtcdRequests.entries;
import static io.flaredb.etcd.EtcdRequests.put;
import static io.flaredb.etcd.EtcdRequests.range;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.mvcc.Payloads;
import io.flaredb.etcd.mvcc.RangeQuery;
import io.flaredb.etcd.mvcc.ReadBudget;
import io.flaredb.etcd.mvcc.TxnPlan;
import io.flaredb.etcd.mvcc.TxnRunner;
import io.flaredb.etcd.proto.CompactionRequest;
import io.flaredb.etcd.proto.Compare;
import io.flaredb.etcd.proto.DueWork;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.LeaseCaller;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseRenewal;
import io.flaredb.etcd.proto.LeaseRevokeRequest;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.proto.TxnResponse;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.rpc.ByteStrings;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.RegionVariable;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class EtcdStateMachineTest {
    private static final RegionId REGION = new RegionId(1);
    private static final KeySpaceLayout LAYOUT =
            new KeySpaceLayout(Namespace.of(KeySpaceLayout.TYPE, "test"));

    /**
     * Allows three deleted and ten compared keys per entry, two scanned keys, and two changes per
     * sweep step.
     */
    private static final ApplyLimits TINY =
            new ApplyLimits(
                    3 * EntryAllowance.costOfDeleting(ByteString.copyFromUtf8("a")),
                    10,
                    2,
                    1_000,
                    1_000,
                    2,
                    1_000,
                    2);

    private StorageEngine engine;
    private long index;
    private long timeMillis = 1;

    @BeforeEach
    void open(@TempDir Path directory) {
        engine = StorageEngine.open(directory, new StorageOptions(8 << 20, 1 << 20, 1 << 20));
    }

    @AfterEach
    void close() {
        engine.close();
    }

    @Test
    void readsEveryPastRevisionOfABusyKey() {
        for (int i = 2; i <= 400; i++) {
            apply(
                    i % 50 == 0
                            ? request().setDeleteRange(delete("k", ""))
                            : request().setPut(put("k", "v" + i)));
        }

        for (int revision = 2; revision <= 400; revision++) {
            assertThat(read(revision))
                    .isEqualTo(revision % 50 == 0 ? List.of() : List.of("k=v" + revision));
        }
    }

    @Test
    void sweepKeepsEveryRetainedRevisionAndFinallyOnlyTheLiveKeys() {
        long seed = System.nanoTime();
        System.out.println("seed " + seed);
        Random random = new Random(seed);
        Map<Long, List<String>> states = new HashMap<>();
        for (int i = 0; i < 200; i++) {
            String key = Character.toString('a' + random.nextInt(3));
            KeySpaceState state = state();
            apply(
                    switch (random.nextInt(8)) {
                        case 0 -> request().setDeleteRange(delete(key, "z"));
                        case 1 ->
                                request()
                                        .setTxn(
                                                TxnRequest
                                                        .newBuilder() // changes a key twice in one
                                                        // revision
                                                        .addSuccess(
                                                                RequestOp.newBuilder()
                                                                        .setRequestDeleteRange(
                                                                                delete(key, "\0")))
                                                        .addSuccess(
                                                                RequestOp.newBuilder()
                                                                        .setRequestPut(
                                                                                put(
                                                                                        key,
                                                                                        "t" + i))));
                        case 2 -> compact(state.getRevision() - random.nextInt(3));
                        case 3, 4 -> sweep();
                        default -> request().setPut(put(key, "v" + i));
                    });
            states.putIfAbsent(state().getRevision(), read(state().getRevision()));
            for (long revision = Math.max(2, state().getSweepRevision());
                    revision <= state().getRevision();
                    revision++) {
                assertThat(read(revision))
                        .as("revision %d", revision)
                        .isEqualTo(states.get(revision));
            }
        }
        apply(request().setPut(put("z", "")));
        apply(compact(state().getRevision()));
        while (state().getSweepDeadlineMs() != 0) {
            apply(sweep());
        }

        List<Bytes> stored = new ArrayList<>();
        engine.extensions().scan(KeyRange.ALL, (key, _) -> stored.add(key));
        assertThat(stored)
                .hasSize(1 + 2 * read(state().getRevision()).size()); // a head and a change each
    }

    @Test
    void replayReturnsTheResponseThatWasTooLargeToApply() {
        putKeys(0, "a", "b", "c");
        var txn =
                request()
                        .setTxn(
                                TxnRequest.newBuilder()
                                        .addSuccess(
                                                RequestOp.newBuilder()
                                                        .setRequestDeleteRange(delete("a", "")))
                                        .addSuccess(
                                                RequestOp.newBuilder()
                                                        .setRequestRange(range("a", "z")))
                                        .addSuccess(
                                                RequestOp.newBuilder()
                                                        .setRequestPut(
                                                                put("b", "new").setPrevKv(true))));
        long revision = apply(txn).getReplayRevision();
        putKeys(0, "a", "b");

        TxnResponse replayed =
                Objects.requireNonNull(
                                new TxnRunner(reader(), null, revision, ReadBudget.unlimited())
                                        .run(
                                                txn.build(),
                                                TxnPlan.of(
                                                        txn.build(),
                                                        reader(),
                                                        revision,
                                                        ReadBudget.unlimited())))
                        .getTxn();

        assertThat(revision).isEqualTo(4);
        assertThat(replayed.getResponses(0).getResponseDeleteRange().getDeleted()).isEqualTo(1);
        assertThat(entries(replayed.getResponses(1).getResponseRange().getKvsList()))
                .containsExactly("b=", "c=");
        assertThat(replayed.getResponses(2).getResponsePut().getPrevKv().getModRevision())
                .isEqualTo(3);
    }

    @Test
    void rejectsADeletionOfTooManyKeysWithoutAnyChange() {
        putKeys(0, "a", "b", "c", "d");

        assertThat(apply(request().setDeleteRange(delete("a", "z"))).getError().getMessage())
                .contains("use smaller ranges");
        assertThat(read(state().getRevision())).hasSize(4);
    }

    @Test
    void deletionsInOneLogEntryShareTheLimit() {
        putKeys(0, "a", "b", "c", "d");

        List<KeySpaceResponse> responses =
                applyEntry(
                        request().setDeleteRange(delete("a", "c")),
                        request().setDeleteRange(delete("c", "e")));

        assertThat(responses.getFirst().getDeleteRange().getDeleted()).isEqualTo(2);
        assertThat(responses.getLast().getError().getMessage())
                .isEqualTo("etcdserver: too many requests");
    }

    @Test
    void valuesThatPutsKeepCountAgainstTheLimitOfTheirEntry() {
        apply(request().setPut(put("a", "v".repeat(400))));
        var keep = request().setPut(put("a", "").setIgnoreValue(true));

        assertThat(applyEntry(keep, keep))
                .extracting(each -> each.getError().getMessage())
                .containsExactly("", "etcdserver: too many requests");
    }

    @Test
    void longKeysCountSeveralTimesAgainstTheLimit() {
        putKeys(0, "a".repeat(400));

        assertThat(apply(request().setDeleteRange(delete("a", "b"))).getError().getMessage())
                .contains("use smaller ranges");
    }

    @Test
    void rejectsComparisonsThatReadTooManyKeys() {
        putKeys(0, "a", "b", "c", "d", "e", "f");
        var all =
                Compare.newBuilder()
                        .setKey(ByteString.copyFromUtf8("a"))
                        .setRangeEnd(ByteString.copyFromUtf8("z"))
                        .setVersion(1);
        var txn =
                TxnRequest.newBuilder()
                        .addCompare(all)
                        .addSuccess(RequestOp.newBuilder().setRequestPut(put("z", "")));

        assertThat(apply(request().setTxn(txn)).getTxn().getSucceeded()).isTrue();
        assertThat(apply(request().setTxn(txn.addCompare(all))).getError().getMessage())
                .contains("read too many keys");
    }

    @Test
    void compactionDuringASweepWaitsForItsOwnDelay() {
        putKeys(0, "a", "a", "a");
        apply(compact(2));
        timeMillis += 3_001;
        apply(compact(4));

        while (state().getSweepDeadlineMs() != 0 && state().getSweepDeadlineMs() < timeMillis) {
            apply(sweep());
        }

        assertThat(state().getSweepRevision()).isEqualTo(2);
        assertThat(state().getSweepDeadlineMs()).isEqualTo(timeMillis + 3_000);
    }

    @Test
    void laterEntriesDeleteTheKeysOfALargeLease() {
        apply(grant(7));
        putKeys(7, "a", "b", "c", "d", "e", "f");

        apply(request().setLeaseRevoke(LeaseRevokeRequest.newBuilder().setID(7)));

        assertThat(read(state().getRevision())).containsExactly("e=", "f=");
        assertThat(apply(renew(7)).getRenewedLeases().getTtlsList()).containsExactly(0L);
        apply(expire(7));
        assertThat(read(state().getRevision())).isEmpty();
        assertThat(reader().lease(7)).isNull();
    }

    @Test
    void expirySparesALeaseThatWasRenewedMeanwhile() {
        apply(grant(7));
        timeMillis += 9_000;
        apply(renew(7));
        timeMillis += 9_000;

        apply(expire(7));
        assertThat(reader().lease(7)).isNotNull();

        timeMillis += 9_000;
        apply(expire(7));
        assertThat(reader().lease(7)).isNull();
    }

    @Test
    void limitsTheNumberOfLeases() {
        apply(grant(1));
        apply(grant(2));
        assertThat(apply(grant(3)).getError().getMessage())
                .contains("2 leases, which is the maximum");

        apply(request().setLeaseRevoke(LeaseRevokeRequest.newBuilder().setID(1)));
        assertThat(apply(grant(3)).hasLeaseGrant()).isTrue();
    }

    @Test
    void oneUserCannotTakeAllLeases() {
        var alice = LeaseCaller.newBuilder().setUser("alice");
        apply(grant(1).setCaller(alice));

        assertThat(apply(grant(2).setCaller(alice)).getError().getMessage())
                .contains("user \"alice\" has 1 leases");
        assertThat(
                        apply(grant(3).setCaller(LeaseCaller.newBuilder().setUser("bob")))
                                .hasLeaseGrant())
                .isTrue();
        timeMillis += 11_000;
        apply(expire(1));
        assertThat(apply(grant(2).setCaller(alice)).hasLeaseGrant()).isTrue();
    }

    @Test
    void raisedVersionBaseSkipsRevisionsAndCompacts() {
        putKeys(0, "a");
        try (StorageBatch batch = engine.replicas().newBatch(REGION)) {
            batch.raiseVersionBase(1L << 40);
            batch.commit();
        }
        long skipped = state().getRevision();

        assertThat(skipped).isGreaterThan(1L << 31).isEqualTo(state().getCompactRevision());
        assertThat(apply(request().setPut(put("b", ""))).getRevision()).isEqualTo(skipped + 1);
        assertThat(state().getCompactRevision()).isEqualTo(skipped);
        assertThat(read(skipped)).containsExactly("a=");
    }

    private static KeySpaceRequest.Builder request() {
        return KeySpaceRequest.newBuilder();
    }

    private static KeySpaceRequest.Builder compact(long revision) {
        return request().setCompact(CompactionRequest.newBuilder().setRevision(revision));
    }

    private static KeySpaceRequest.Builder sweep() {
        return request().setDueWork(DueWork.newBuilder().setSweep(true));
    }

    private static KeySpaceRequest.Builder grant(long id) {
        return request().setLeaseGrant(LeaseGrantRequest.newBuilder().setID(id).setTTL(10));
    }

    private static KeySpaceRequest.Builder renew(long id) {
        return request().setLeaseRenewal(LeaseRenewal.newBuilder().addIds(id));
    }

    private static KeySpaceRequest.Builder expire(long id) {
        return request().setDueWork(DueWork.newBuilder().addLeaseIds(id));
    }

    private void putKeys(long lease, String... keys) {
        for (String key : keys) {
            apply(request().setPut(put(key, "").setLease(lease)));
        }
    }

    @CanIgnoreReturnValue
    private KeySpaceResponse apply(KeySpaceRequest.Builder request) {
        return applyEntry(request).getFirst();
    }

    private List<KeySpaceResponse> applyEntry(KeySpaceRequest.Builder... requests) {
        try (StorageBatch batch = engine.replicas().newBatch(REGION)) {
            batch.advanceTo(++index);
            batch.raise(RegionVariable.REGION_TIME, timeMillis);
            var executor = new EtcdStateMachine(TINY).newExecutor(batch);
            List<KeySpaceResponse> responses = new ArrayList<>();
            for (KeySpaceRequest.Builder request : requests) {
                Bytes payload = Bytes.wrap(request.build().toByteArray());
                CommandResult.Opaque result =
                        executor.execute(
                                index,
                                new Command.Extension(
                                        LAYOUT.namespace(),
                                        Command.Extension.Kind.WRITE,
                                        true,
                                        payload));
                Bytes response = result.details().isEmpty() ? result.retained() : result.details();
                responses.add(
                        Payloads.parse(KeySpaceResponse.parser(), ByteStrings.toProto(response)));
            }
            batch.commit();
            return responses;
        }
    }

    private MvccReader reader() {
        return new MvccReader(engine.extensions(), LAYOUT);
    }

    private KeySpaceState state() {
        return reader().state(engine.applyState(REGION).versionBase());
    }

    private List<String> read(long revision) {
        var all = new RangeQuery(reader(), range("\0", "\0").build(), ReadBudget.unlimited());
        return entries(all.run(ChangePosition.after(revision)).getKvsList());
    }
}
