/**
 * The compare-and-swap (CAS) key space: its stored layout, its value types and the version rule.
 *
 * <p>An evaluator is confined to the thread that owns its batch. The other types are immutable.
 */
@NullMarked
package io.flaredb.storage.cas;

import org.jspecify.annotations.NullMarked;
