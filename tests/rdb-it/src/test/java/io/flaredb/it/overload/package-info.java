/** Tests that no request stops a node whose data is several times as large as its heap. */
@NullMarked
package io.flaredb.it.overload;

import org.jspecify.annotations.NullMarked;
