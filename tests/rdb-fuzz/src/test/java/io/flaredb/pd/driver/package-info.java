/** The fuzz target for the decoder of the placement driver's metadata. */
@NullMarked
package io.flaredb.pd.driver;

import org.jspecify.annotations.NullMarked;
