/**
 * The client drivers for the compared systems. Each driver's main method is the entry point of a
 * client process, and its operations complete on the client library's threads.
 */
@NullMarked
package io.flaredb.compare.driver;

import org.jspecify.annotations.NullMarked;
