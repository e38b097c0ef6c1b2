package io.flaredb.kv.restore;

import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RestoreStep;
import io.flaredb.kv.extension.ExtensionExecutors;
import io.flaredb.kv.extension.StateMachineExtension;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.meta.RegionVariable;
import java.util.List;

/**
 * Executes the restore commands of one storage batch. It ignores duplicates and the steps of
 * superseded attempts. Confined to the apply thread.
 */
public final class RestoreExecutor {
    private final StorageBatch batch;

    public RestoreExecutor(StorageBatch batch) {
        this.batch = batch;
    }

    public void execute(Command.Restore command) {
        RestorePhase phase = RestorePhase.of(batch);
        long current = batch.variable(RegionVariable.RESTORE_ATTEMPT);
        boolean isCurrent = command.attempt() == current;
        switch (command.step()) {
            case RestoreStep.Close(long backupId, long restoredAttempt) -> {
                // An attempt that has committed since the sender looked must open its other
                // regions.
                boolean hasMissedCommit =
                        phase == RestorePhase.RESTORED && restoredAttempt != current;
                if (Long.compareUnsigned(command.attempt(), current) > 0 && !hasMissedCommit) {
                    close(command.attempt(), backupId);
                }
            }
            case RestoreStep.Cancel() -> {
                if (isCurrent && phase == RestorePhase.CLOSED) {
                    enter(RestorePhase.SERVING);
                }
            }
            case RestoreStep.Begin(long versionBase) -> {
                if (isCurrent && phase == RestorePhase.CLOSED) {
                    begin(versionBase);
                }
            }
            case RestoreStep.Load(var entries) -> {
                if (isCurrent && phase == RestorePhase.LOADING) {
                    entries.forEach(this::load);
                }
            }
            case RestoreStep.LoadExtensions load -> {
                if (isCurrent && phase == RestorePhase.LOADING) {
                    loadExtensions(load);
                }
            }
            case RestoreStep.Open() -> {
                if (isCurrent && phase == RestorePhase.LOADING) {
                    enter(RestorePhase.RESTORED);
                }
            }
        }
    }

    private void close(long attempt, long backupId) {
        if (RestorePhase.of(batch) == RestorePhase.LOADING) {
            KeyRange range = batch.applyState().bounds().range();
            batch.deleteRange(range);
            batch.deleteRangeVersioned(range);
            batch.extensions().deleteRange(range.intersect(Namespace.ALL));
        }
        batch.set(RegionVariable.RESTORE_ATTEMPT, attempt);
        batch.set(RegionVariable.RESTORE_BACKUP, backupId);
        enter(RestorePhase.CLOSED);
    }

    private void begin(long versionBase) {
        // A load emits no events, so the base must change: that makes watchers resync.
        batch.raiseVersionBase(batch.versionBase() + 1);
        batch.raiseVersionBase(batch.applyState().highestVersion());
        batch.raiseVersionBase(versionBase);
        enter(RestorePhase.LOADING);
    }

    private void load(RestoreStep.Entry entry) {
        if (entry.version() == 0) {
            batch.put(entry.key(), entry.value());
        } else {
            batch.restoreVersioned(
                    entry.key(),
                    entry.version(),
                    entry.value(),
                    entry.ttlMillis() == 0
                            ? ExpiryChange.KEEP
                            : new ExpiryChange.After(entry.ttlMillis()));
        }
    }

    /** Converts all entries first, because an invalid one must leave the batch unchanged. */
    private void loadExtensions(RestoreStep.LoadExtensions load) {
        List<RawEntry> converted =
                load.entries().stream().map(each -> convert(each, load.isFromFormat16())).toList();
        converted.forEach(each -> batch.extensions().put(each.key(), each.value().unsafeArray()));
    }

    private static RawEntry convert(RawEntry entry, boolean isFromFormat16) {
        Namespace namespace = RestoreStep.LoadExtensions.namespaceOf(entry);
        StateMachineExtension extension = ExtensionExecutors.extensionOf(namespace);
        return new RawEntry(
                entry.key(),
                isFromFormat16
                        ? extension.restoredValueOfFormat16(namespace, entry.key(), entry.value())
                        : extension.restoredValue(namespace, entry.key(), entry.value()));
    }

    private void enter(RestorePhase phase) {
        batch.set(RegionVariable.RESTORE_PHASE, phase.ordinal());
    }
}
