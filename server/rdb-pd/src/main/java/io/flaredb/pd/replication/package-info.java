/**
 * Replicates the placement driver's metadata with Raft. Start at {@link
 * io.flaredb.pd.replication.PdNode}, which is one member.
 *
 * <p>Only the leader makes decisions. It proposes the resulting records, and every member applies
 * them. Each leadership term has its own {@code PlacementDriver}, so no in-memory state survives a
 * change of leader.
 */
@NullMarked
package io.flaredb.pd.replication;

import org.jspecify.annotations.NullMarked;
