/** Limits how often a server logs a recurring event. */
@NullMarked
package io.flaredb.rpc.logging;

import org.jspecify.annotations.NullMarked;
