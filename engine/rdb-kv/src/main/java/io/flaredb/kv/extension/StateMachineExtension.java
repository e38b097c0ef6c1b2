package io.flaredb.kv.extension;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.engine.StorageBatch;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Executes the {@link Command.Extension} commands of one type of {@link Namespace}. Implementations
 * are found with {@link java.util.ServiceLoader}, and every store of a cluster must have the same.
 */
public interface StateMachineExtension {
    /** Returns the {@link Namespace#type} that this extension serves. */
    String type();

    /** Starts to execute the commands of one batch. */
    BatchExecutor newExecutor(StorageBatch batch);

    /**
     * Returns whether a backup needs an entry.
     *
     * @param snapshot returns the value of another key of the namespace, or null
     */
    default boolean isBackedUp(
            Namespace namespace, RawEntry entry, Function<Bytes, @Nullable Bytes> snapshot) {
        return true;
    }

    /** Returns the value that a backup has for an entry. It reveals no secret of the cluster. */
    default Bytes backedUpValue(Namespace namespace, RawEntry entry) {
        return entry.value();
    }

    /**
     * Returns the value of a backup's entry with new secrets. The leader calls it before it
     * proposes the entry, so it need not be deterministic. An invalid entry remains invalid.
     */
    default Bytes withNewSecrets(Namespace namespace, RawEntry entry) {
        return entry.value();
    }

    /**
     * Returns the value that a restore stores for an entry of a backup. Region times in the entry
     * are those of another region. The restore has raised the version base, and executes no command
     * until it is complete.
     *
     * @throws IllegalArgumentException if the entry is invalid
     */
    Bytes restoredValue(Namespace namespace, Bytes key, Bytes value);

    /** Returns the value that a restore stored in store format 16, for the replay of such a log. */
    default Bytes restoredValueOfFormat16(Namespace namespace, Bytes key, Bytes value) {
        return restoredValue(namespace, key, value);
    }

    /** Confined to the apply thread. */
    interface BatchExecutor {
        /**
         * Executes a command. It may change only the {@link StorageBatch#extensions} entries of the
         * command's namespace. Those changes and the retained part of the result must not depend on
         * how the log entries are grouped into batches.
         *
         * @param index identifies the log entry, which may have several commands
         * @throws IllegalArgumentException if the command is invalid; it must then have no effect
         */
        CommandResult.Opaque execute(long index, Command.Extension command);

        /** Called after the batch has been committed or discarded. */
        default void close() {}
    }
}
