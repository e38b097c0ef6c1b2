/** The fuzz target for the package-private decoders of the watch history. */
@NullMarked
package io.flaredb.server.history;

import org.jspecify.annotations.NullMarked;
