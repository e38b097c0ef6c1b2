/**
 * Public API for locks, leader elections and prefix caches, which are built on leases and watches.
 * All types are thread-safe.
 */
@NullMarked
package io.flaredb.client.recipe;

import org.jspecify.annotations.NullMarked;
