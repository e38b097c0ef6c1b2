/**
 * The persistent state of the placement driver. {@code MetadataStore} serializes changes, commits
 * them, and then publishes an immutable {@code ClusterState} that any thread can read without
 * blocking.
 */
@NullMarked
package io.flaredb.pd.metadata;

import org.jspecify.annotations.NullMarked;
