package io.flaredb.etcd.apply;

import com.google.protobuf.UnsafeByteOperations;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.etcd.auth.ReplicaChecks;
import io.flaredb.etcd.backup.BackupRecords;
import io.flaredb.etcd.mvcc.ByteLimit;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.EtcdMemory;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.mvcc.Payloads;
import io.flaredb.etcd.mvcc.ResponseEntries;
import io.flaredb.etcd.mvcc.TxnRunner;
import io.flaredb.etcd.proto.DueWork;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.extension.StateMachineExtension;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.engine.StorageBatch;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Executes the log entries of etcd key spaces. Thread-safe. */
public final class EtcdStateMachine implements StateMachineExtension {

    private final ApplyLimits limits;

    public EtcdStateMachine() {
        this(ApplyLimits.DEFAULT);
    }

    public EtcdStateMachine(ApplyLimits limits) {
        this.limits = limits;
    }

    @Override
    public String type() {
        return KeySpaceLayout.TYPE;
    }

    @Override
    public BatchExecutor newExecutor(StorageBatch batch) {
        return new Executor(batch, limits);
    }

    @Override
    public boolean isBackedUp(
            Namespace namespace, RawEntry entry, Function<Bytes, @Nullable Bytes> snapshot) {
        return new BackupRecords(new KeySpaceLayout(namespace)).isBackedUp(entry, snapshot);
    }

    @Override
    public Bytes backedUpValue(Namespace namespace, RawEntry entry) {
        return new BackupRecords(new KeySpaceLayout(namespace)).backedUpValue(entry);
    }

    @Override
    public Bytes withNewSecrets(Namespace namespace, RawEntry entry) {
        return new BackupRecords(new KeySpaceLayout(namespace)).withNewTokenKey(entry);
    }

    @Override
    public Bytes restoredValue(Namespace namespace, Bytes key, Bytes value) {
        return new BackupRecords(new KeySpaceLayout(namespace)).restoredValue(key, value);
    }

    @Override
    public Bytes restoredValueOfFormat16(Namespace namespace, Bytes key, Bytes value) {
        return Format16Restore.restoredValue(new KeySpaceLayout(namespace), key, value);
    }

    private static final class Executor implements BatchExecutor {
        private final StorageBatch batch;
        private final ApplyLimits limits;
        private final ByteLimit responseReads;
        private final MemoryBudget.Reservation memory =
                EtcdMemory.LARGE_REQUESTS.newReservation("");
        private long entryIndex = -1;
        private EntryAllowance allowance;

        Executor(StorageBatch batch, ApplyLimits limits) {
            this.batch = batch;
            this.limits = limits;
            this.responseReads =
                    new ByteLimit(
                            limits.responseReadBytes(), TxnRunner.ResponseOmittedException::new);
            this.allowance = new EntryAllowance(limits, memory::add);
        }

        @Override
        public void close() {
            memory.close();
        }

        @Override
        public CommandResult.Opaque execute(long index, Command.Extension command) {
            if (index != entryIndex) {
                entryIndex = index;
                allowance = new EntryAllowance(limits, memory::add);
            }
            KeySpaceRequest request =
                    Payloads.parse(
                            KeySpaceRequest.parser(),
                            UnsafeByteOperations.unsafeWrap(command.payload().unsafeArray()));
            KeySpaceUpdate update =
                    new KeySpaceUpdate(
                            batch,
                            command.namespace(),
                            limits,
                            allowance,
                            request.getFromFormat16());
            if (update.isFromFormat16) { // The mark must not add to the cost of the request.
                request = request.toBuilder().clearFromFormat16().build();
            }
            try {
                if (ReplicaChecks.isOutdated(request, update.state)) {
                    return retain(ReplicaChecks.outdated(update.state));
                }
                if (request.getAuthorization().getForbiddenCount() > 0) {
                    for (long lease : ReplicaChecks.leasesOf(request)) {
                        ReplicaChecks.checkLease(
                                update.reader(), lease, request.getAuthorization());
                    }
                }
                if (command.kind() == Command.Extension.Kind.WRITE) {
                    SpaceAlarms.checkInactive(update.state);
                }
                CommandResult.Opaque result = execute(request, update);
                Format16Commands.afterCommand(update);
                update.saveState();
                return result;
            } catch (EtcdException e) {
                return retain(ReplicaChecks.responseTo(e, request, update.state));
            } catch (EntryAllowance.ExpensiveWriteException ignored) {
                return retain(KeySpaceResponse.newBuilder().setIsExpensive(true).build());
            }
        }

        private CommandResult.Opaque execute(KeySpaceRequest request, KeySpaceUpdate update) {
            KeySpaceResponse.Builder response = KeySpaceResponse.newBuilder();
            if (request.hasDueWork() && update.state.getImportId() != 0) {
                throw new BlockedException(
                        RejectionReason.RESTORE); // the scheduler proposes it again
            }
            if (!request.hasImportStep()) {
                MvccReader.checkNotImporting(update.state);
            }
            EtcdLeases leases = new EtcdLeases(update, request.getCaller());
            switch (request.getRequestCase()) {
                case PUT, DELETE_RANGE, TXN -> {
                    return write(request, update);
                }
                case COMPACT -> new HistorySweeper(update).compact(request.getCompact());
                case AUTO_COMPACTION ->
                        new RetentionExecutor(update).execute(request.getAutoCompaction());
                case LEASE_GRANT -> response.setLeaseGrant(leases.grant(request.getLeaseGrant()));
                case IMPORT_STEP ->
                        response.setState(
                                new ImportExecutor(update).execute(request.getImportStep()));
                case LEASE_REVOKE -> leases.revoke(request.getLeaseRevoke().getID());
                case LEASE_RENEWAL ->
                        response.setRenewedLeases(leases.renew(request.getLeaseRenewal()));
                case ALARM ->
                        response.setAlarm(SpaceAlarms.change(update.state, request.getAlarm()));
                case POLICY_CHANGE -> {
                    new PolicyExecutor(update).execute(request.getPolicyChange());
                    response.setPolicyVersion(ReplicaChecks.versionOf(update.state));
                }
                case DUE_WORK -> doDueWork(request.getDueWork(), leases, update);
                default ->
                        throw new IllegalArgumentException(
                                "request is " + request.getRequestCase() + "; it must be a write");
            }
            return retain(response.setRevision(update.state.getRevision()).build());
        }

        private static void doDueWork(DueWork work, EtcdLeases leases, KeySpaceUpdate update) {
            leases.expire(work);
            // Due leases also advance the write, because they wait for it.
            if (MvccReader.hasPendingWrite(update.state)) {
                new SteppedWrite(update).resume();
            } else if (work.getSweep()) {
                new HistorySweeper(update).step(work.getHeldRevision());
            }
            if (work.getSweep()) {
                // Only a write puts the record back in the leader's deadline queue.
                update.writer.putState(update.state.build());
            }
        }

        /** A large response is left to a replay on a read thread, which only the leader runs. */
        private CommandResult.Opaque write(KeySpaceRequest request, KeySpaceUpdate update) {
            long revision = update.state.getRevision();
            KeySpaceResponse response = update.write(request, responseReads);

            Bytes details =
                    response == null || response.getSerializedSize() > ResponseEntries.MAX_BYTES
                            ? Bytes.EMPTY
                            : encode(response);
            return new CommandResult.Opaque(
                    encode(KeySpaceResponse.newBuilder().setReplayRevision(revision).build()),
                    details);
        }

        private static CommandResult.Opaque retain(KeySpaceResponse response) {
            return new CommandResult.Opaque(encode(response), Bytes.EMPTY);
        }

        private static Bytes encode(KeySpaceResponse response) {
            return Bytes.wrap(response.toByteArray());
        }
    }
}
