/**
 * Bindings for <a href="https://github.com/brianfrankcooper/YCSB">YCSB</a> 0.17.0, run by {@code
 * scripts/ycsb.sh}: {@link io.flaredb.compare.ycsb.RawBinding} and {@link
 * io.flaredb.compare.ycsb.CasBinding}. Each YCSB thread has its own binding, and all bindings share
 * one client.
 */
@NullMarked
package io.flaredb.compare.ycsb;

import org.jspecify.annotations.NullMarked;
