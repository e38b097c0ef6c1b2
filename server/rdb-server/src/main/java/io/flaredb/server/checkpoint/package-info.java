/**
 * The placement driver's metadata that a store keeps: a checkpoint and the access policy. To
 * rebuild a lost placement driver, the store reports both and fences the old one.
 */
@NullMarked
package io.flaredb.server.checkpoint;

import org.jspecify.annotations.NullMarked;
