/**
 * How the modules of a process share its heap and its wake-ups, and why they reject work. Not part
 * of the API.
 */
@NullMarked
package io.flaredb.runtime;

import org.jspecify.annotations.NullMarked;
