/** The faults of the torture test and their seeded plan. Confined to the main thread of a run. */
@NullMarked
package io.flaredb.it.torture.nemesis;

import org.jspecify.annotations.NullMarked;
