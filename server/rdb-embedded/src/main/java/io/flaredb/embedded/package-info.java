/**
 * Runs a placement driver and a store inside the application's process, behind the client API.
 *
 * <p>Both use the same code and data directories as the servers, without gRPC. Key-value requests
 * go to the store's {@link io.flaredb.server.request.KvHandler}. Writes complete on the store's
 * apply threads. Reads run on its read threads or, for the blocking API, on the calling thread.
 */
@NullMarked
package io.flaredb.embedded;

import org.jspecify.annotations.NullMarked;
