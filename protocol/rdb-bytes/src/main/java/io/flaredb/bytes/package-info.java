/**
 * Keys, values, key ranges and their size limits.
 *
 * <p>All types are immutable and thread-safe. The package has no dependencies, because both the
 * client API and the storage engine use it.
 */
@NullMarked
package io.flaredb.bytes;

import org.jspecify.annotations.NullMarked;
