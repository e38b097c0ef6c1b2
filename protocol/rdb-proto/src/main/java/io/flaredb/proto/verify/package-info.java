/** The interface through which server modules take part in the verification of a backup. */
@NullMarked
package io.flaredb.proto.verify;

import org.jspecify.annotations.NullMarked;
