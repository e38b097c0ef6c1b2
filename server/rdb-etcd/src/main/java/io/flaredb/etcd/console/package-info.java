/** Shows key spaces in the web console. */
@NullMarked
package io.flaredb.etcd.console;

import org.jspecify.annotations.NullMarked;
