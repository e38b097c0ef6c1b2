/**
 * The key-value protocol: the messages and stubs generated from {@code kvrpc.proto}, and {@link
 * io.flaredb.proto.kv.KvMethod}, the table of its RPCs. Messages and methods are immutable.
 */
@NullMarked
package io.flaredb.proto.kv;

import org.jspecify.annotations.NullMarked;
