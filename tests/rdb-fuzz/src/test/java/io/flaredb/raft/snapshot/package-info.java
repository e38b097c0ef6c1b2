/** Fuzz targets that need the package-private snapshot decoders. */
@NullMarked
package io.flaredb.raft.snapshot;

import org.jspecify.annotations.NullMarked;
