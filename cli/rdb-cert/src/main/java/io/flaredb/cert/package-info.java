/** Creates a certificate authority and issues node and client certificates. */
@NullMarked
package io.flaredb.cert;

import org.jspecify.annotations.NullMarked;
