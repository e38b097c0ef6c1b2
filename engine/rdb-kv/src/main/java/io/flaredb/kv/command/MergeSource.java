package io.flaredb.kv.command;

import io.flaredb.storage.RegionId;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.RegionVariable;
import io.flaredb.storage.meta.RegionVariables;

/** The region that a merge absorbs, with the epoch that it must have. Identifies one attempt. */
public record MergeSource(RegionId id, long version, long confVersion) {
    public static final MergeSource NONE = new MergeSource(RegionId.STORE, 0, 0);

    /** Returns the source that a target has prepared to absorb, or {@link #NONE}. */
    public static MergeSource of(ApplyState target) {
        RegionVariables variables = target.variables();
        return new MergeSource(
                new RegionId(variables.get(RegionVariable.MERGE_SOURCE)),
                variables.get(RegionVariable.MERGE_SOURCE_VERSION),
                variables.get(RegionVariable.MERGE_SOURCE_CONF_VERSION));
    }
}
