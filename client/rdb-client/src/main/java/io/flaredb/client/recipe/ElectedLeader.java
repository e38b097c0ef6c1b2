package io.flaredb.client.recipe;

import io.flaredb.bytes.Bytes;

/**
 * The leader of an {@link Election}, as other clients see it.
 *
 * @param value the value that the leader has published
 * @param token the leader's unsigned fencing token, which increases with every new leader or value
 */
public record ElectedLeader(Bytes value, long token) {}
