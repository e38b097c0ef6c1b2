/** The placement driver (PD). This package has the types that its other packages share. */
@NullMarked
package io.flaredb.pd;

import org.jspecify.annotations.NullMarked;
