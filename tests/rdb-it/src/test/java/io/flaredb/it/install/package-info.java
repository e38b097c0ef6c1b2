/** Tests of the ways to install FlareDB: the release archive and the launcher in a checkout. */
@NullMarked
package io.flaredb.it.install;

import org.jspecify.annotations.NullMarked;
