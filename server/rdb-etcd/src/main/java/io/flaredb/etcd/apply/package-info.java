/**
 * The replicated state machine of a key space. It runs on the region's apply thread, and uses no
 * clock.
 */
@NullMarked
package io.flaredb.etcd.apply;

import org.jspecify.annotations.NullMarked;
