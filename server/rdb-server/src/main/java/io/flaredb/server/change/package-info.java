/**
 * Configuration changes, leadership transfers, splits and merges. Each is a {@link
 * io.flaredb.server.control.Procedure} on the store's control loop.
 */
@NullMarked
package io.flaredb.server.change;

import org.jspecify.annotations.NullMarked;
