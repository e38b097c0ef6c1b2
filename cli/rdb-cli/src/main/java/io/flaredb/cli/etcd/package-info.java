/** The commands for etcd key spaces. */
@NullMarked
package io.flaredb.cli.etcd;

import org.jspecify.annotations.NullMarked;
