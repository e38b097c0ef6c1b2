package io.flaredb.client.internal.backups;

import io.flaredb.bytes.internal.Namespace;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.proto.backup.BackupNamespace;
import io.flaredb.proto.kv.BackupEntry;
import io.flaredb.proto.verify.BackupCheck;
import io.flaredb.proto.verify.BackupCheck.NamespaceConverter;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Converts the namespaces that an earlier release has written to the entries that stores load. The
 * client does this, so that replicas of different releases store the same. Not thread-safe.
 */
final class ChainConverter {
    static final ChainConverter NONE = new ChainConverter();

    private final Map<Namespace, NamespaceConverter> converters = new HashMap<>();

    private ChainConverter() {}

    /** Reads the chain once. */
    static ChainConverter of(BackupChain chain, List<BackupCheck> checks) {
        ChainConverter result = new ChainConverter();
        for (BackupNamespace each : chain.newest().manifest().getNamespacesList()) {
            Namespace name = Namespace.of(each.getType(), each.getName());
            for (BackupCheck check : checks) {
                check.convert(each, chain.newest().format())
                        .ifPresent(converter -> result.converters.put(name, converter));
            }
        }
        try (ChainReader entries = new ChainReader(chain)) {
            entries.forEachRemaining(entry -> {
                NamespaceConverter converter = result.converterOf(entry);
                if (converter != null) {
                    converter.examine(entry);
                }
            });
        }
        return result;
    }

    /** Returns the entries that replace one. */
    List<BackupEntry> convert(BackupEntry entry) {
        NamespaceConverter converter = converterOf(entry);
        return converter == null ? List.of(entry) : converter.convert(entry);
    }

    private @Nullable NamespaceConverter converterOf(BackupEntry entry) {
        return entry.getExtension() && !converters.isEmpty()
                ? converters.get(Namespace.containing(KvMessageMapper.toBytes(entry.getKey())))
                : null;
    }
}
