/** Assembles a store and a member of the placement driver in one process. */
@NullMarked
package io.flaredb.node;

import org.jspecify.annotations.NullMarked;
