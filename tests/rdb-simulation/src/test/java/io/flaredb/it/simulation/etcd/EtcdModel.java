package io.flaredb.it.simulation.etcd;

import com.google.protobuf.Message;
import io.flaredb.etcd.auth.ReplicaChecks;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.PendingRevision;
import io.flaredb.etcd.proto.AuthChangeResponse;
import io.flaredb.etcd.proto.CompactionResponse;
import io.flaredb.etcd.proto.DueWork;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrantResponse;
import io.flaredb.etcd.proto.LeaseKeepAliveRequest;
import io.flaredb.etcd.proto.LeaseKeepAliveResponse;
import io.flaredb.etcd.proto.LeaseRevokeResponse;
import io.flaredb.etcd.proto.PolicyChange;
import io.flaredb.etcd.proto.Retention;
import io.flaredb.it.simulation.world.World;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The reference model of a key space, with all its past states. It executes each request when the
 * first replica does. It takes only the choices that etcd's API leaves open from that replica: when
 * a lease expires, when a deletion takes its revision, and when an automatic compaction happens.
 */
final class EtcdModel {
    /**
     * A request that has been in the log.
     *
     * @param lease the lease that it has granted or renewed
     * @param before the state in which it was executed
     */
    record Execution(Message request, Reply reply, @Nullable ModelLease lease, ModelState before) {}

    /** A point in time, at which a client has sent a request. */
    record Mark(int states, int executions, ModelState state, long nanos) {}

    private static final long MIN_TTL_SECONDS = 2;

    private final World world;
    private final List<ModelRevision> revisions = new ArrayList<>(List.of(ModelRevision.FIRST));
    private final List<ModelState> states = new ArrayList<>(List.of(ModelState.INITIAL));
    private final List<Execution> executions = new ArrayList<>();
    private ModelState state = ModelState.INITIAL;
    private IntSupplier visibleStates = states::size;
    private long regionTimeMillis;
    private long sweptRevision;

    EtcdModel(World world) {
        this.world = world;
    }

    ModelState state() {
        return state;
    }

    ModelRevision revision(long number) {
        return revisions.get((int) number - 1);
    }

    Mark mark() {
        int visible = visibleStates.getAsInt();
        return new Mark(visible, executions.size(), states.get(visible - 1), world.nowNanos());
    }

    long sweptRevision() {
        return sweptRevision;
    }

    int stateCount() {
        return states.size();
    }

    /** Sets the source of the number of states that a linearizable read must reflect. */
    void setVisibleStates(IntSupplier value) {
        visibleStates = value;
    }

    /** Returns the states at which a linearizable read may take effect, the newest first. */
    List<ModelState> statesSince(Mark sent) {
        return states.subList(sent.states() - 1, states.size()).reversed();
    }

    /** Returns the states that a lagging replica may have, the newest first. */
    List<ModelState> allStates() {
        return states.reversed();
    }

    List<Execution> executionsSince(Mark sent, Message request) {
        return executions.subList(sent.executions(), executions.size()).stream()
                .filter(each -> each.request().equals(request))
                .toList();
    }

    ModelTxn newTxn(ModelState at) {
        return new ModelTxn(at, this::revision);
    }

    /**
     * Executes the next command of the log.
     *
     * @param stored the counters of the replica that has just executed it
     * @param isLive whether that replica still has a lease
     */
    void execute(
            KeySpaceRequest command,
            long regionMillis,
            KeySpaceState stored,
            Predicate<Long> isLive) {
        regionTimeMillis = regionMillis;
        sweptRevision = Math.max(sweptRevision, stored.getSweepRevision());
        switch (command.getRequestCase()) {
            case PUT -> write(command.getPut(), stored);
            case DELETE_RANGE -> write(command.getDeleteRange(), stored);
            case TXN -> write(command.getTxn(), stored);
            case COMPACT ->
                    record(command.getCompact(), compact(command.getCompact().getRevision()), null);
            case AUTO_COMPACTION ->
                    autoCompact(command.getAutoCompaction(), stored.getCompactRevision());
            case LEASE_GRANT -> grant(command.getLeaseGrant());
            case LEASE_REVOKE ->
                    record(
                            command.getLeaseRevoke(),
                            revoke(command.getLeaseRevoke().getID()),
                            null);
            case LEASE_RENEWAL -> command.getLeaseRenewal().getIdsList().forEach(this::renew);
            case POLICY_CHANGE -> changePolicy(command.getPolicyChange(), stored);
            case DUE_WORK -> expire(command.getDueWork(), isLive);
            default -> world.fail("no client has sent " + command);
        }
        ModelRevision undecided = state.undecided();
        if (undecided != null && !PendingRevision.isUndecided(stored)) {
            advance(undecided);
        }
        states.add(state);
        if (stored.getRevision() != state.revision()
                || stored.getCompactRevision() != state.compactRevision()) {
            world.fail(
                    "after %s, the key space has the state %s, but the model has revision %d and compact revision %d"
                            .formatted(
                                    Reply.describe(command),
                                    Reply.describe(stored),
                                    state.revision(),
                                    state.compactRevision()));
        }
    }

    private void record(Message request, Reply reply, @Nullable ModelLease lease) {
        executions.add(new Execution(request, reply, lease, states.getLast()));
    }

    private void write(Message request, KeySpaceState stored) {
        ModelTxn txn = newTxn(state);
        record(request, txn.execute(request), null);
        if (PendingRevision.isUndecided(stored)) {
            world.reached("etcd deletion is undecided");
            state = state.withUndecided(txn.result());
        } else {
            advance(txn.result());
        }
    }

    private void advance(ModelRevision result) {
        if (result.number() > state.revision()) {
            revisions.add(result);
            world.trace(
                    "model",
                    "revision "
                            + result.number()
                            + ": "
                            + result.events().stream()
                                    .map(each ->
                                            each.getType()
                                                    + " "
                                                    + each.getKv().getKey().toStringUtf8())
                                    .toList());
        }
        state = state.withCurrent(result);
    }

    private void changePolicy(PolicyChange change, KeySpaceState stored) {
        world.trace("model", "changes the policy: " + Reply.describe(change));
        state = state.withPolicy(state.policy().after(change, ReplicaChecks.versionOf(stored)));
        record(change, Reply.of(AuthChangeResponse.getDefaultInstance()), null);
    }

    private Reply compact(long revision) {
        if (revision > state.revision()) {
            return Reply.of(EtcdError.FUTURE_REVISION);
        }
        if (revision <= state.compactRevision()) {
            return Reply.of(EtcdError.COMPACTED);
        }
        world.trace("model", "compacts at " + revision);
        state = state.withCompactRevision(revision);
        return Reply.of(CompactionResponse.newBuilder().setHeader(state.header()).build());
    }

    private void autoCompact(Retention retention, long chosen) {
        if (chosen <= state.revision() - retention.getRevisions()) {
            var _ = compact(chosen);
        }
    }

    private void grant(LeaseGrantRequest request) {
        if (state.leases().containsKey(request.getID())) {
            record(request, Reply.of(EtcdError.LEASE_EXISTS), null);
            return;
        }
        var lease =
                new ModelLease(world, request.getID(), Math.max(MIN_TTL_SECONDS, request.getTTL()));
        lease.onRenewed(regionTimeMillis);
        state = state.withLease(request.getID(), lease);
        var response =
                LeaseGrantResponse.newBuilder()
                        .setHeader(state.header())
                        .setID(request.getID())
                        .setTTL(lease.ttlSeconds());
        record(request, Reply.of(response.build()), lease);
    }

    private void renew(long id) {
        ModelLease lease = state.leases().get(id);
        if (lease != null) {
            lease.onRenewed(regionTimeMillis);
        }
        var response =
                LeaseKeepAliveResponse.newBuilder()
                        .setHeader(state.header())
                        .setID(id)
                        .setTTL(lease == null ? 0 : lease.ttlSeconds());
        record(
                LeaseKeepAliveRequest.newBuilder().setID(id).build(),
                Reply.of(response.build()),
                lease);
    }

    private Reply revoke(long id) {
        if (!state.leases().containsKey(id)) {
            return Reply.of(EtcdError.LEASE_NOT_FOUND);
        }
        end(id);
        return Reply.of(LeaseRevokeResponse.newBuilder().setHeader(state.header()).build());
    }

    private void expire(DueWork work, Predicate<Long> isLive) {
        for (long id : work.getLeaseIdsList()) {
            ModelLease lease = state.leases().get(id);
            if (lease != null) {
                lease.onDue(work.getOutageEndMs());
                if (!isLive.test(id)) {
                    end(id);
                    lease.onExpired(regionTimeMillis);
                }
            }
        }
    }

    private void end(long id) {
        world.trace("model", "ends the lease " + id);
        ModelTxn txn = newTxn(state);
        state.current().keysOfLease(id).forEach(txn::delete);
        advance(txn.result());
        state = state.withLease(id, null);
    }
}
