/**
 * Keeps the recent changes of watched regions in memory, on every replica and within one budget per
 * store.
 */
@NullMarked
package io.flaredb.server.history;

import org.jspecify.annotations.NullMarked;
