/** The rules for store labels, which stores and the placement driver both enforce. */
@NullMarked
package io.flaredb.proto.label;

import org.jspecify.annotations.NullMarked;
