package io.flaredb.kv.command;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.storage.RawEntry;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * What a {@link Command.Restore} does. Every step is idempotent. {@code RestoreRegionRequest} in
 * {@code kvinternal.proto} describes them.
 */
public sealed interface RestoreStep {
    /** Stops serving, and deletes the entries that an interrupted attempt has loaded. */
    record Close(long backupId, long restoredAttempt) implements RestoreStep {}

    /** Reverts {@link Close}. */
    record Cancel() implements RestoreStep {}

    /** Raises the version base, and starts accepting entries. */
    record Begin(long versionBase) implements RestoreStep {}

    /** Writes entries of the backup. */
    record Load(List<Entry> entries) implements RestoreStep {
        public Load {
            entries = List.copyOf(entries);
        }
    }

    /**
     * Writes stored entries of extensions. Each key must be in a {@link Namespace}.
     *
     * @param isFromFormat16 set only by the migration of a log of that store format
     */
    record LoadExtensions(List<RawEntry> entries, boolean isFromFormat16) implements RestoreStep {
        public LoadExtensions {
            entries = List.copyOf(entries);
            for (RawEntry entry : entries) {
                namespaceOf(entry);
            }
        }

        public LoadExtensions(List<RawEntry> entries) {
            this(entries, false);
        }

        /** Returns the namespace of one of the entries. */
        public static Namespace namespaceOf(RawEntry entry) {
            Namespace namespace = Namespace.containing(entry.key());
            if (namespace == null) {
                throw new IllegalArgumentException(
                        "the key of an extension's entry does not start with the prefix of a namespace");
            }
            return namespace;
        }

        /** Returns the distinct namespaces of the entries. */
        public List<Namespace> namespaces() {
            return entries.stream().map(LoadExtensions::namespaceOf).distinct().toList();
        }
    }

    /** Starts serving the loaded entries. */
    record Open() implements RestoreStep {}

    /**
     * A key of a backup. It is validated on construction, so that a load never fails halfway.
     *
     * @param version 0 for a raw key
     * @param ttlMillis 0 if the key does not expire
     */
    record Entry(Bytes key, long version, long ttlMillis, Bytes value) {
        public Entry {
            reject(SizeLimits.keyProblem(key.size()));
            reject(SizeLimits.valueProblem(value.size()));
            reject(ttlMillis == 0 ? null : ExpiryLimits.keyTtlProblem(ttlMillis));
        }

        private static void reject(@Nullable String problem) {
            if (problem != null) {
                throw new IllegalArgumentException(problem);
            }
        }
    }
}
