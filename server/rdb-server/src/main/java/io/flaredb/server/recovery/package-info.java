/**
 * The store's part of an unsafe recovery: it reports its replicas, executes the placement driver's
 * plan, and stops if it has been declared lost.
 */
@NullMarked
package io.flaredb.server.recovery;

import org.jspecify.annotations.NullMarked;
