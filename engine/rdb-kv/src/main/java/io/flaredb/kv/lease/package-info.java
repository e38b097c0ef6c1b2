/**
 * The replicated leases of a region: their stored form, and the commands that grant, renew and end
 * them.
 *
 * <p>Each key names its lease, and a lease lists the key ranges in which it may have keys.
 */
@NullMarked
package io.flaredb.kv.lease;

import org.jspecify.annotations.NullMarked;
