/** The order of region epochs. Stateless. */
@NullMarked
package io.flaredb.proto.epoch;

import org.jspecify.annotations.NullMarked;
