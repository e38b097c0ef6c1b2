/** The linearizability search, and the reference implementations that test it. Single-threaded. */
@NullMarked
package io.flaredb.it.history.checker;

import org.jspecify.annotations.NullMarked;
