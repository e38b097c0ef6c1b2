/** Checks multi-key histories of list appends for strict serializability. */
@NullMarked
package io.flaredb.it.history.append;

import org.jspecify.annotations.NullMarked;
