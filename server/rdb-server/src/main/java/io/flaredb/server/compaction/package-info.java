/** Reclaims the disk space of deleted data, automatically and on an operator's request. */
@NullMarked
package io.flaredb.server.compaction;

import org.jspecify.annotations.NullMarked;
