/**
 * The RheaKV server process and benchmark driver.
 *
 * <p>This is a separate module because RheaKV needs older versions of libraries that FlareDB also
 * uses.
 */
@NullMarked
package io.flaredb.compare.rheakv;

import org.jspecify.annotations.NullMarked;
