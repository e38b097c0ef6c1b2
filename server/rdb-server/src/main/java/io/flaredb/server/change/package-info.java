/**
 * Configuration changes, leadership transfers, splits and merges. Each is a procedure on the
 * store's control loop.
 */
@NullMarked
package io.flaredb.server.change;

import org.jspecify.annotations.NullMarked;
