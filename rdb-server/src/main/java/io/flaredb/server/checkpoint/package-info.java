/**
 * A store's part in rebuilding a lost placement driver: it keeps a checkpoint of the metadata,
 * reports it, and fences the old placement driver.
 */
@NullMarked
package io.flaredb.server.checkpoint;

import org.jspecify.annotations.NullMarked;
