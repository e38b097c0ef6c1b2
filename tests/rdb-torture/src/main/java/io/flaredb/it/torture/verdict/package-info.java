/** Checks that need no search, and the thread-safe log of the problems that a run found. */
@NullMarked
package io.flaredb.it.torture.verdict;

import org.jspecify.annotations.NullMarked;
