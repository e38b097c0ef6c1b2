/** The fuzz target for segment files, which needs the package-private record encoder. */
@NullMarked
package io.flaredb.storage.raftlog.segment;

import org.jspecify.annotations.NullMarked;
