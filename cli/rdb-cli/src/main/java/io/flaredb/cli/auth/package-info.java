/** The {@code flaredb user} and {@code flaredb role} commands. */
@NullMarked
package io.flaredb.cli.auth;

import org.jspecify.annotations.NullMarked;
