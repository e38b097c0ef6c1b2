/** Validates protobuf requests, and maps results to protobuf responses. Stateless. */
@NullMarked
package io.flaredb.server.message;

import org.jspecify.annotations.NullMarked;
