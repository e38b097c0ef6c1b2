/**
 * etcd's Lock and Election services. They use the same keys as the recipes of etcd's clients. Each
 * call runs on its own virtual thread.
 */
@NullMarked
package io.flaredb.etcd.lock;

import org.jspecify.annotations.NullMarked;
