/** Implements snapshots with the ordinary read operations. */
@NullMarked
package io.flaredb.client.internal.snapshot;

import org.jspecify.annotations.NullMarked;
