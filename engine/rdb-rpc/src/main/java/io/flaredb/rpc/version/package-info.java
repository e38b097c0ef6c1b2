/** The cluster version, which keeps nodes of incompatible builds out of a cluster. */
@NullMarked
package io.flaredb.rpc.version;

import org.jspecify.annotations.NullMarked;
