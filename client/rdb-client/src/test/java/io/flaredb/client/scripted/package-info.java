/**
 * Scripted gRPC servers and fixtures for testing the remote client. Handlers run on gRPC threads.
 */
@NullMarked
package io.flaredb.client.scripted;

import org.jspecify.annotations.NullMarked;
