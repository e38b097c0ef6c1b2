/** Decodes untrusted protobuf messages in bounded memory. */
@NullMarked
package io.flaredb.rpc.decoding;

import org.jspecify.annotations.NullMarked;
