/**
 * Tests that acknowledged writes and timestamps survive shutdowns, crashes, power loss and disk
 * faults, and that unusable data directories are rejected.
 */
@NullMarked
package io.flaredb.it.durability;

import org.jspecify.annotations.NullMarked;
