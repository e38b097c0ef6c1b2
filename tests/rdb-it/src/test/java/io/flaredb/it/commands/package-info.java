/**
 * End-to-end tests of {@code flaredb} commands, the scripts and the examples in the documentation.
 */
@NullMarked
package io.flaredb.it.commands;

import org.jspecify.annotations.NullMarked;
