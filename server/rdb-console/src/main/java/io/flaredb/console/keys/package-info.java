/**
 * The views of keys, changes, leases and locks. They use the public Java API with the permissions
 * of the signed-in user, and block the thread of the request.
 */
@NullMarked
package io.flaredb.console.keys;

import org.jspecify.annotations.NullMarked;
