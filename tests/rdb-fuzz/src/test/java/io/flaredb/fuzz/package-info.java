/** The list of fuzz targets, their entry point for Jazzer, and the replay of their corpus. */
@NullMarked
package io.flaredb.fuzz;

import org.jspecify.annotations.NullMarked;
