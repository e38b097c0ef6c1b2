/**
 * The Java API of FlareDB. Start with {@link io.flaredb.client.FlareDb}, which connects to a
 * cluster or opens an embedded store.
 *
 * <p>All types are thread-safe. Keys are 1 byte to 4 KiB long, and values are at most 4 MiB. Both
 * are {@link io.flaredb.bytes.Bytes}; {@link io.flaredb.client.FlareDb#typed} offers string keys
 * and typed values.
 *
 * <p>Futures complete on the executor of {@link io.flaredb.client.FlareDbOptions}, so dependent
 * stages may block. A future may already be complete when it is returned. If the executor rejects a
 * task, the client uses the common pool, and as a last resort a network thread.
 */
@NullMarked
package io.flaredb.client;

import org.jspecify.annotations.NullMarked;
