/** The commands that export and import keys as JSON Lines. */
@NullMarked
package io.flaredb.cli.export;

import org.jspecify.annotations.NullMarked;
