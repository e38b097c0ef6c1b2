/**
 * The connection behaviour that clients and servers share: finding the leader of the placement
 * driver, resolving host names again after a failure, detecting a connection to the wrong server,
 * and describing connection failures.
 */
@NullMarked
package io.flaredb.net.connect;

import org.jspecify.annotations.NullMarked;
