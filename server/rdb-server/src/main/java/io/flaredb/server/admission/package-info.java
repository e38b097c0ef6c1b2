/**
 * Admission control: bounds the memory and threads that accepted requests use, and applies
 * backpressure with {@code ServerIsBusy} when a bound is reached.
 *
 * <p>Any thread may submit a request, and submitting never blocks. The {@code read-N} threads run
 * the reads that may wait for the disk.
 */
@NullMarked
package io.flaredb.server.admission;

import org.jspecify.annotations.NullMarked;
