/** The {@code flaredb backup} commands. */
@NullMarked
package io.flaredb.cli.backup;

import org.jspecify.annotations.NullMarked;
