package io.flaredb.etcd.apply;

import static com.google.common.base.Preconditions.checkArgument;

import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.proto.ImportStep;
import io.flaredb.etcd.proto.ImportedKeys;
import io.flaredb.etcd.proto.ImportedLeases;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.kv.lease.LeaseRecord;
import io.flaredb.storage.cas.KeyExpiry;
import io.grpc.Status;
import java.util.concurrent.TimeUnit;

/**
 * Executes the steps of an import. From the first step until the last, the key space rejects all
 * other requests, and its leases do not run.
 */
final class ImportExecutor {
    private final KeySpaceUpdate update;

    ImportExecutor(KeySpaceUpdate update) {
        this.update = update;
    }

    /** Returns the counters after the step. */
    KeySpaceState execute(ImportStep step) {
        KeySpaceState.Builder state = update.state;
        // The revision changes if a recovery has lost steps.
        if (!step.hasBegin()
                && (state.getImportId() != step.getId()
                        || state.getRevision() != step.getRevision())) {
            throw rejected("another import, a restore or a recovery has superseded this import");
        }
        switch (step.getStepCase()) {
            case BEGIN -> begin(step);
            case LEASES -> putLeases(step.getLeases());
            case KEYS -> putKeys(step.getKeys());
            case FINISH -> {
                // No earlier step has a policy, so starting over cannot repeat a policy number.
                new PolicyExecutor(update).store(step.getFinish());
                state.setImportId(0);
            }
            case STEP_NOT_SET -> {
                checkArgument(Format16Commands.finishesImport(step), "the import has no step");
                state.setImportId(0);
            }
        }
        return state.build();
    }

    private void begin(ImportStep step) {
        KeySpaceState.Builder state = update.state;
        if (state.getImportId() == 0 && !update.reader().isUntouched()) {
            throw rejected(
                    "the %s holds data or history, or has had leases, users or roles; import into a new key space, because the import also copies the users"
                            .formatted(update.reader().layout().namespace()));
        }
        long versionBase = state.getVersionBase(); // only a later increase moves the revision
        update.writer.clear();
        state.clear()
                .setVersionBase(versionBase)
                .setImportId(step.getId())
                .setImportRevision(step.getRevision())
                .setRevision(step.getRevision())
                .setCompactRevision(step.getRevision())
                .setSweepRevision(step.getRevision());
        update.writer.putState(state.build());
    }

    private void putLeases(ImportedLeases leases) {
        if (update.state.getLeaseCount() + leases.getLeasesCount() > update.limits.leases()) {
            throw EtcdException.limitExceeded(
                    "the source has too many leases; the maximum is " + update.limits.leases());
        }
        for (LeaseGrantRequest lease : leases.getLeasesList()) {
            long ttlMillis =
                    TimeUnit.SECONDS.toMillis(
                            Math.clamp(lease.getTTL(), 1, KeySpaceLayout.MAX_TTL_SECONDS));
            putLeaseIfAbsent(
                    lease.getID(),
                    new LeaseRecord(ttlMillis, MvccReader.NOT_STARTED, 0, leases.getOwner()));
        }
    }

    /** The keys of an ended lease belong to the revision. They expire right after the import. */
    private void putKeys(ImportedKeys keys) {
        int ordinal = keys.getFirstOrdinal();
        for (KeyValue entry : keys.getKvsList()) {
            if (update.reader().head(entry.getKey()) != null) {
                continue; // a second head could orphan an attachment; the verification reports it
            }
            if (entry.getLease() != 0) {
                putLeaseIfAbsent(
                        entry.getLease(), new LeaseRecord(1, new KeyExpiry.Deadline(0), 0, ""));
            }
            update.writer.putImported(entry, ordinal++);
        }
    }

    private void putLeaseIfAbsent(long id, LeaseRecord lease) {
        if (update.reader().lease(id) == null) {
            update.writer.putLease(id, lease);
            update.countLease(lease.owner(), 1);
        }
    }

    private static EtcdException rejected(String message) {
        return new EtcdException(Status.FAILED_PRECONDITION, message);
    }
}
