/**
 * Creates exactly one cluster from nodes that belong to none, as requested by {@code flaredb init}.
 */
@NullMarked
package io.flaredb.pd.init;

import org.jspecify.annotations.NullMarked;
