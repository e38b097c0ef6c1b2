/** The workloads that check transactions, batches across regions, and snapshots. */
@NullMarked
package io.flaredb.it.torture.transaction;

import org.jspecify.annotations.NullMarked;
