package io.flaredb.client;

/**
 * The state of a key after {@link CasKv#increment}.
 *
 * @param version the key's new version; unsigned, never 0
 * @param value the key's new value
 */
public record IncrementResult(long version, long value) {}
