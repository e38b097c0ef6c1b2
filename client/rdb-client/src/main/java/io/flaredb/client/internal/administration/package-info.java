/**
 * The blocking administration of the cluster and of its users. Each operation is sequential code on
 * its own thread, for which the calling thread waits.
 */
@NullMarked
package io.flaredb.client.internal.administration;

import org.jspecify.annotations.NullMarked;
