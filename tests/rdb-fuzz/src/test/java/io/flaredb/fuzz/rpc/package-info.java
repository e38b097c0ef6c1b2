/** Fuzz targets that send raw bytes to the gRPC services of real servers in this process. */
@NullMarked
package io.flaredb.fuzz.rpc;

import org.jspecify.annotations.NullMarked;
