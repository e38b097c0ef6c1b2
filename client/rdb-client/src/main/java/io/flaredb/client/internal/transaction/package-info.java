/** Runs the bodies of transactions, records their reads and writes, and commits them. */
@NullMarked
package io.flaredb.client.internal.transaction;

import org.jspecify.annotations.NullMarked;
