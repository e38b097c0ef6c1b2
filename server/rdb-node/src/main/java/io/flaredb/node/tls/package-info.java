/** Checks a server's certificate when it is loaded, and monitors its expiry. */
@NullMarked
package io.flaredb.node.tls;

import org.jspecify.annotations.NullMarked;
