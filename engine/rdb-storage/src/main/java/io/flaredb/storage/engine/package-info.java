/**
 * The public API of the storage engine: reads, atomic batches and the operations that replication
 * needs.
 *
 * <p>Any thread may read. Synchronous batches, which the placement driver uses, run one at a time
 * under the engine's writer lock. Replicated regions write concurrently, each on one thread at a
 * time.
 */
@NullMarked
package io.flaredb.storage.engine;

import org.jspecify.annotations.NullMarked;
