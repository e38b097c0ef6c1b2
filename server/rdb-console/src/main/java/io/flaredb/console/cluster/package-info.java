/**
 * The views of health, load and regions. All users share one cache, which background threads
 * refresh while a page is open.
 */
@NullMarked
package io.flaredb.console.cluster;

import org.jspecify.annotations.NullMarked;
