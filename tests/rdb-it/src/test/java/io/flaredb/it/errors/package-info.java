/**
 * Tests of error handling in running processes: invalid requests, malformed connections and
 * unavailable servers.
 */
@NullMarked
package io.flaredb.it.errors;

import org.jspecify.annotations.NullMarked;
