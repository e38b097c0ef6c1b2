/**
 * A view of the CAS key space with a key prefix, string keys and a value codec; see {@link
 * io.flaredb.client.typed.TypedKv}.
 *
 * <p>A view has no state and no threads of its own.
 */
@NullMarked
package io.flaredb.client.typed;

import org.jspecify.annotations.NullMarked;
