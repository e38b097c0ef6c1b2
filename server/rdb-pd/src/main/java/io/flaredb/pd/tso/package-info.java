/**
 * The timestamp oracle (TSO): 64-bit timestamps that increase strictly across restarts, crashes and
 * clock jumps.
 *
 * <p>Callers allocate on their own threads. One background thread per oracle persists the
 * high-water mark.
 */
@NullMarked
package io.flaredb.pd.tso;

import org.jspecify.annotations.NullMarked;
