/**
 * The blocking administration of the cluster and of its users. Each operation waits on the calling
 * thread.
 */
@NullMarked
package io.flaredb.client.internal.administration;

import org.jspecify.annotations.NullMarked;
