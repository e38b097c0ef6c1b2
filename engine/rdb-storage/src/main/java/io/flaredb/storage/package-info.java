/**
 * Types shared by all packages of the storage engine: column families, options, read results and
 * exceptions. The entry point is {@code io.flaredb.storage.engine.StorageEngine}.
 *
 * <p>The storage engine does not depend on gRPC, on JRaft or on the replicated state machine. The
 * types in this package are safe to use from any thread.
 */
@NullMarked
package io.flaredb.storage;

import org.jspecify.annotations.NullMarked;
