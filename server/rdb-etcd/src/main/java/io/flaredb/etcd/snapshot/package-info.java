/** Reads and writes etcd's snapshot file: a bbolt database, followed by its SHA-256 hash. */
@NullMarked
package io.flaredb.etcd.snapshot;

import org.jspecify.annotations.NullMarked;
