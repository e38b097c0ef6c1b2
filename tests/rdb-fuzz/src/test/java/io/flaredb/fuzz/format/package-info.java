/** Fuzz targets for the on-disk formats that have public decoders. */
@NullMarked
package io.flaredb.fuzz.format;

import org.jspecify.annotations.NullMarked;
