/**
 * The replicated state of the two-phase commit in one region: locks, intents and commit records.
 */
@NullMarked
package io.flaredb.kv.transaction;

import org.jspecify.annotations.NullMarked;
