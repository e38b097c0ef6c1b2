/**
 * The replicated leases of a region: their stored form, and the commands that grant, renew and end
 * them.
 *
 * <p>A lease does not list its keys, because they may be in any region. Each key names its lease
 * instead.
 */
@NullMarked
package io.flaredb.kv.lease;

import org.jspecify.annotations.NullMarked;
