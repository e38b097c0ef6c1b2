/** Encodes the string arguments of the API. Stateless. */
@NullMarked
package io.flaredb.client.internal.text;

import org.jspecify.annotations.NullMarked;
