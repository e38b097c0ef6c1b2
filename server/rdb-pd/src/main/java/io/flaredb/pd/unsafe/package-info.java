/**
 * The unsafe recovery of regions that have lost their majority. The leader collects the state of
 * the surviving replicas, bans the lost stores, and persists a plan that the stores execute.
 */
@NullMarked
package io.flaredb.pd.unsafe;

import org.jspecify.annotations.NullMarked;
