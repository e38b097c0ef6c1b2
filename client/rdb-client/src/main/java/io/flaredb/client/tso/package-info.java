/** Public API of the timestamp oracle (TSO). All types are thread-safe. */
@NullMarked
package io.flaredb.client.tso;

import org.jspecify.annotations.NullMarked;
