/** Upgrades the data directory of an earlier release, on the thread that opens the store. */
@NullMarked
package io.flaredb.server.migration;

import org.jspecify.annotations.NullMarked;
