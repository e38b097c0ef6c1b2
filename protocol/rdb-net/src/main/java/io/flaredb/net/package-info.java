/** Network addresses, as clients and servers parse and validate them. */
@NullMarked
package io.flaredb.net;

import org.jspecify.annotations.NullMarked;
