package io.flaredb.client.transaction;

import org.jspecify.annotations.Nullable;

/**
 * The result of a transaction whose writes are durable.
 *
 * @param value the value that the last run of the body returned
 * @param timestamp the commit timestamp, from the timestamp oracle. Transactions take effect in the
 *     order of their timestamps, except that a watch can see the increments of a counter in another
 *     order.
 */
public record Committed<T extends @Nullable Object>(T value, long timestamp) {}
