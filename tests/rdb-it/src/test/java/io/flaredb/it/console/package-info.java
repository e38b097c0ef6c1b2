/** Tests of the web console in headless Chromium. */
@NullMarked
package io.flaredb.it.console;

import org.jspecify.annotations.NullMarked;
