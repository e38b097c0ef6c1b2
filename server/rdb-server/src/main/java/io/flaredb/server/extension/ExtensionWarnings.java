package io.flaredb.server.extension;

import com.google.common.collect.Maps;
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
        for (Namespace namespace : engine.extensions().namespacesIn(region.range())) {
            StoreExtension extension = byType.get(namespace.type());
            String warning =
                    extension == null ? null : extension.warning(engine, region, namespace);
            if (warning != null) {
                warnings.add(warning);
            }
        }
        return warnings;
    }
}
