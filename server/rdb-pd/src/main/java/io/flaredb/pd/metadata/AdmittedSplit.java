package io.flaredb.pd.metadata;

import io.flaredb.bytes.Bytes;

/**
 * A split that the placement driver has allowed, and that its routes may not show yet.
 *
 * @param parentVersion the only epoch version under which the split can take effect
 */
public record AdmittedSplit(long childId, long parentVersion, Bytes key) {}
