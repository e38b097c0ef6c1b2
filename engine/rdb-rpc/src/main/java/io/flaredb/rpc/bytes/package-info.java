/** Converts between the byte strings of protobuf and those of FlareDB. */
@NullMarked
package io.flaredb.rpc.bytes;

import org.jspecify.annotations.NullMarked;
