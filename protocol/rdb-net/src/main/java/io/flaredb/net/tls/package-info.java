/** Loads TLS certificates and keys from PEM files, and reloads them when the files change. */
@NullMarked
package io.flaredb.net.tls;

import org.jspecify.annotations.NullMarked;
