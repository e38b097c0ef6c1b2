/** Tests that run {@code flaredb} in this process and capture its output. */
@NullMarked
package io.flaredb.cli;

import org.jspecify.annotations.NullMarked;
