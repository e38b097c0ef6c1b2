/** In-process placement driver members for the tests of this module. */
@NullMarked
package io.flaredb.pd.testing;

import org.jspecify.annotations.NullMarked;
