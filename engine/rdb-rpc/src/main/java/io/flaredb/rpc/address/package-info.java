/** Separates a server's listen address from its advertised address, and verifies the latter. */
@NullMarked
package io.flaredb.rpc.address;

import org.jspecify.annotations.NullMarked;
