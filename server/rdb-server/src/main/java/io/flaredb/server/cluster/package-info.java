/**
 * The client with which a store calls its own cluster. This package adapts the implementation of
 * the Java client to the server. Nothing here may block, except to close.
 */
@NullMarked
package io.flaredb.server.cluster;

import org.jspecify.annotations.NullMarked;
