/**
 * The transport-independent core of the placement driver: timestamps, the store registry and the
 * region routing table. The gRPC service and the embedded store both call it.
 *
 * <p>{@code MetadataStore} serializes metadata changes, persists them, and then publishes an
 * immutable {@code ClusterState} that any thread can read without blocking.
 */
@NullMarked
package io.flaredb.pd;

import org.jspecify.annotations.NullMarked;
