package io.flaredb.server.extension;

import com.google.common.collect.Maps;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.engine.StorageEngine;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** Collects the health warnings about the namespaces in a region. Thread-safe. */
public final class ExtensionWarnings {
    private final StorageEngine engine;
    private final Map<String, StoreExtension> byType =
            Maps.uniqueIndex(StoreExtension.loadAll(), StoreExtension::type);

    public ExtensionWarnings(StorageEngine engine) {
        this.engine = engine;
    }

    /** May block. */
    public List<String> of(RegionPeer region) {
        List<String> warnings = new ArrayList<>();
        KeyRange rest = region.range();
        for (Namespace namespace;
                (namespace = engine.extensions().firstNamespace(rest)) != null; ) {
            StoreExtension extension = byType.get(namespace.type());
            String warning =
                    extension == null ? null : extension.warning(engine, region, namespace);
            if (warning != null) {
                warnings.add(warning);
            }
            rest = new KeyRange(namespace.range().endExclusive(), rest.endExclusive());
        }
        return warnings;
    }
}
