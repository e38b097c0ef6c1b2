/** Loads TLS certificates and keys from PEM files, and reloads them when the files change. */
@NullMarked
package io.flaredb.proto.tls;

import org.jspecify.annotations.NullMarked;
