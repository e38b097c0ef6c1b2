/**
 * Pending changes to column families: puts, deletes and range deletions, and the write set that
 * orders them.
 *
 * <p>A write set is confined to the thread that builds it.
 */
@NullMarked
package io.flaredb.storage.mutation;

import org.jspecify.annotations.NullMarked;
