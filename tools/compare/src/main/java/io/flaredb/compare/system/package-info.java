/**
 * Locates, starts and stops the server processes of each compared system. Used by the main thread
 * and the shutdown hook.
 */
@NullMarked
package io.flaredb.compare.system;

import org.jspecify.annotations.NullMarked;
