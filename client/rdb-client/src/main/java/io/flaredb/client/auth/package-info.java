/**
 * Public API for managing users, roles and tokens. Start at {@link io.flaredb.client.auth.Auth}.
 * All types are thread-safe.
 */
@NullMarked
package io.flaredb.client.auth;

import org.jspecify.annotations.NullMarked;
