/**
 * Checks that this release opens what earlier releases have stored, and that it stores nothing new
 * without a new format version.
 */
@NullMarked
package io.flaredb.it.released;

import org.jspecify.annotations.NullMarked;
