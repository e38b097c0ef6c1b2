/**
 * The HTTP side of the web console: static files, origin checks, authentication and JSON. Each API
 * request runs on its own virtual thread.
 */
@NullMarked
package io.flaredb.console;

import org.jspecify.annotations.NullMarked;
