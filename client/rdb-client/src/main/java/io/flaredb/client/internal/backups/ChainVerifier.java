package io.flaredb.client.internal.backups;

import com.google.common.primitives.UnsignedLongs;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.backup.BackupProgress;
import io.flaredb.proto.backup.BackupManifest;
import io.flaredb.proto.backup.BackupNamespace;
import io.flaredb.proto.kv.BackupEntry;
import io.flaredb.proto.limit.ClusterLimits;
import io.flaredb.proto.verify.BackupCheck;
import java.util.ArrayList;
import java.util.List;
import java.util.ServiceLoader;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Checks that a chain can be restored and then served. It normally reads the merged entries once,
 * with bounded memory. The {@link BackupCheck}s on the class path take part. Not thread-safe.
 */
final class ChainVerifier {
    private final BackupChain chain;
    private final BackupManifest manifest;
    private final BackupManifest.Builder found = BackupManifest.newBuilder();
    private final List<BackupCheck> checks;
    private final List<Consumer<BackupEntry>> secondPass = new ArrayList<>();
    private BackupCheck.@Nullable NamespaceCheck namespaceCheck;
    private boolean isNamespaceInvalid;

    private ChainVerifier(BackupChain chain, List<BackupCheck> checks) {
        this.chain = chain;
        this.checks = checks;
        this.manifest = chain.newest().manifest();
    }

    /**
     * Returns the chain with the converter that its entries need. Releases with the same backup
     * format differ in the entries of namespaces, so only a failed check reveals an earlier layout.
     */
    static BackupChain verify(BackupChain chain, BackupProgress progress) {
        List<BackupCheck> checks =
                ServiceLoader.load(BackupCheck.class, BackupCheck.class.getClassLoader()).stream()
                        .map(ServiceLoader.Provider::get)
                        .toList();
        ChainVerifier unconverted = new ChainVerifier(chain, checks);
        try {
            unconverted.run(progress);
            return chain;
        } catch (CorruptionException e) {
            if (!unconverted.isNamespaceInvalid) {
                throw e;
            }
        }
        var converted = new BackupChain(chain.backups(), ChainConverter.of(chain, checks));
        new ChainVerifier(converted, checks).run(progress);
        return converted;
    }

    private void run(BackupProgress progress) {
        checkManifest();
        try (ChainReader entries = new ChainReader(chain)) {
            while (entries.hasNext()) {
                add(entries.next(), entries);
                progress.onProgress(
                        BackupProgress.Stage.VERIFY,
                        Math.min(found.getDataBytes(), manifest.getDataBytes()),
                        manifest.getDataBytes());
            }
            finishNamespace(entries);
        }
        checkTotal("raw keys", manifest.getRawKeys(), found.getRawKeys());
        checkTotal("CAS keys", manifest.getCasKeys(), found.getCasKeys());
        checkTotal("bytes of data", manifest.getDataBytes(), found.getDataBytes());
        if (!manifest.getNamespacesList().equals(found.getNamespacesList())) {
            throw corruptManifest("its list of key spaces does not match the files");
        }
        if (!secondPass.isEmpty()) {
            runSecondPass();
        }
    }

    private void runSecondPass() {
        try (ChainReader entries = new ChainReader(chain)) {
            while (entries.hasNext()) {
                BackupEntry entry = entries.next();
                if (entry.getExtension()) {
                    secondPass.forEach(chain.converter().convert(entry)::forEach);
                }
            }
        } catch (IllegalArgumentException e) {
            throw corruptNamespace(e);
        }
    }

    private void checkManifest() {
        try {
            checkRange(
                    "the highest version or timestamp",
                    UnsignedLongs.max(manifest.getTimestamp(), manifest.getHighestVersion()),
                    1,
                    ClusterLimits.RESTORED_VERSION_LIMIT - 1);
            checkRange(
                    "created_ms",
                    manifest.getCreatedMs(),
                    1,
                    ClusterLimits.RESTORED_CLOCK_LIMIT_MS - 1);
            checkRange("replicas", manifest.getReplicas(), 0, ClusterLimits.MAX_REPLICAS);
            checkRange(
                    "the number of protected prefixes",
                    manifest.getProtectedPrefixesCount(),
                    0,
                    ClusterLimits.MAX_PROTECTED_PREFIXES);
            for (ByteString prefix : manifest.getProtectedPrefixesList()) {
                checkRange(
                        "the size of a protected prefix",
                        prefix.size(),
                        1,
                        ClusterLimits.MAX_PROTECTED_PREFIX_BYTES);
            }
            checks.forEach(check -> check.checkManifest(manifest));
        } catch (IllegalArgumentException e) {
            throw corruptManifest(String.valueOf(e.getMessage()));
        }
    }

    private void add(BackupEntry entry, ChainReader entries) {
        try {
            checkEntry(entry);
            int namespaces = found.getNamespacesCount();
            EntryTally.add(found, entry);
            if (found.getNamespacesCount() > namespaces) {
                finishNamespace(entries);
                startNamespace(namespaces, entries);
            }
            if (namespaceCheck != null) {
                chain.converter().convert(entry).forEach(namespaceCheck::add);
            }
        } catch (IllegalArgumentException e) {
            isNamespaceInvalid = entry.getExtension();
            throw entries.corrupt(String.valueOf(e.getMessage()));
        }
    }

    private void checkEntry(BackupEntry entry) {
        if (entry.getExtension()) {
            checkRange("the version of an extension's entry", entry.getVersion(), 0, 0);
        } else {
            reject(SizeLimits.keyProblem(entry.getKey().size()));
            reject(SizeLimits.valueProblem(entry.getValue().size()));
            checkRange("a version", entry.getVersion(), 0, manifest.getHighestVersion());
        }
        if (entry.getTtlMs() != 0) {
            reject(
                    entry.getVersion() == 0
                            ? "an entry without a version has a TTL"
                            : ExpiryLimits.keyTtlProblem(entry.getTtlMs()));
        }
    }

    private void startNamespace(int index, ChainReader entries) {
        BackupNamespace namespace = found.getNamespaces(index);
        Namespace name = Namespace.of(namespace.getType(), namespace.getName());
        if (index == manifest.getNamespacesCount()) {
            throw new IllegalArgumentException(
                    "it has the " + name + ", which the manifest does not list");
        }
        namespaceCheck =
                checks.stream()
                        .flatMap(check -> check.start(manifest, namespace).stream())
                        .findAny()
                        .orElse(null);
        if (namespaceCheck == null) { // unchecked entries could stop every store that loads them
            entries.checkChecksums();
            throw new RequestRejectedException(
                    "backup %s has the %s, which this program cannot verify; use the flaredb command of the release that wrote it, or of a newer release"
                            .formatted(chain.newest().storage().location(), name));
        }
    }

    private void finishNamespace(ChainReader entries) {
        try {
            if (namespaceCheck != null) {
                namespaceCheck.finish().ifPresent(secondPass::add);
            }
        } catch (IllegalArgumentException e) {
            entries.checkChecksums();
            throw corruptNamespace(e);
        }
    }

    private CorruptionException corruptNamespace(IllegalArgumentException e) {
        isNamespaceInvalid = true;
        return new CorruptionException(
                "backup %s is corrupt: %s"
                        .formatted(chain.newest().storage().location(), e.getMessage()),
                e);
    }

    private void checkTotal(String unit, long listed, long actual) {
        if (listed != actual) {
            throw corruptManifest(
                    "it lists %d %s, but the files have %d".formatted(listed, unit, actual));
        }
    }

    private CorruptionException corruptManifest(String reason) {
        return BackupErrors.corrupt(chain.newest().manifestFile(), reason);
    }

    private static void checkRange(String name, long value, long min, long max) {
        reject(ClusterLimits.rangeProblem(name, value, min, max));
    }

    private static void reject(@Nullable String problem) {
        if (problem != null) {
            throw new IllegalArgumentException(problem);
        }
    }
}
