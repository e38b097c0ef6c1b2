/**
 * Changes the members of the placement driver, on request and automatically.
 *
 * <p>A member appears in two places: the replicated member list, which holds its address, and the
 * Raft configuration. It enters the list first and leaves the list last, so every voter has an
 * address. A member ID is offered to a process only once, so a process that has lost its data never
 * votes under its old ID.
 */
@NullMarked
package io.flaredb.pd.membership;

import org.jspecify.annotations.NullMarked;
