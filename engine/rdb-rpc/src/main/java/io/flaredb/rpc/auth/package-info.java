/**
 * Authentication, authorization and the audit log. {@link io.flaredb.rpc.auth.AccessControl} makes
 * the decisions from the process's copy of the access policy, without any I/O.
 */
@NullMarked
package io.flaredb.rpc.auth;

import org.jspecify.annotations.NullMarked;
