/** Consistent read-only views of the whole database. */
@NullMarked
package io.flaredb.client.snapshot;

import org.jspecify.annotations.NullMarked;
