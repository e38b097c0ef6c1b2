/**
 * The client of the placement driver: cluster metadata, region lookups and timestamps. Internal
 * API.
 *
 * <p>All classes are thread-safe. Callbacks run on event loops or the timer thread and must not
 * block. Only {@code PdAdmin} and {@code RecoveryClient} have blocking methods.
 */
@NullMarked
package io.flaredb.client.internal.pd;

import org.jspecify.annotations.NullMarked;
