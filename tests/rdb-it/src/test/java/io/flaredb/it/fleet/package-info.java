/** Tests with thousands of clients, which run in their own processes. */
@NullMarked
package io.flaredb.it.fleet;

import org.jspecify.annotations.NullMarked;
