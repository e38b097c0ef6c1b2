/**
 * The write path, from the region's leader into the Raft log. Start at {@link
 * io.flaredb.server.write.WritePipeline}.
 */
@NullMarked
package io.flaredb.server.write;

import org.jspecify.annotations.NullMarked;
