/** The contract of a fuzz target, and the checks that apply to every target. */
@NullMarked
package io.flaredb.fuzz.harness;

import org.jspecify.annotations.NullMarked;
