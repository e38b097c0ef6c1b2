/**
 * The data directory: locking, integrity checks at startup, free disk space and shared fsyncs.
 *
 * <p>These classes are called from any thread and start none.
 */
@NullMarked
package io.flaredb.storage.datadir;

import org.jspecify.annotations.NullMarked;
