package io.flaredb.client.auth;

import java.time.Instant;
import java.util.Optional;

/**
 * The description of a token, without its secret.
 *
 * @param id identifies the token in {@link Auth#revokeToken} and in the audit log
 * @param created the time of its creation on the placement driver's clock
 * @param expires empty if the token does not expire
 */
public record TokenInfo(String id, Instant created, Optional<Instant> expires) {}
