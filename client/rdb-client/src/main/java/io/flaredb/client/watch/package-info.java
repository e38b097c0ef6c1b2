/** Public API for watching keys of the CAS key space. All types are thread-safe. */
@NullMarked
package io.flaredb.client.watch;

import org.jspecify.annotations.NullMarked;
