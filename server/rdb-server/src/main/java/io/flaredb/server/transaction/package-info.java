/**
 * Coordinates the two-phase commit of transactions, and finishes the transactions of failed
 * coordinators.
 */
@NullMarked
package io.flaredb.server.transaction;

import org.jspecify.annotations.NullMarked;
