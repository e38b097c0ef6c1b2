/** Sequential specifications of the registers that histories are checked against. Stateless. */
@NullMarked
package io.flaredb.it.history.model;

import org.jspecify.annotations.NullMarked;
