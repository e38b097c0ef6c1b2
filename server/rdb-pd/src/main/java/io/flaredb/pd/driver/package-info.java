/**
 * The transport-independent request handling of the placement driver: the store registry and the
 * region routing table. The gRPC service and the embedded store both call it.
 */
@NullMarked
package io.flaredb.pd.driver;

import org.jspecify.annotations.NullMarked;
