/** The fuzz target for the package-private decoders of deduplication records. */
@NullMarked
package io.flaredb.kv.session;

import org.jspecify.annotations.NullMarked;
