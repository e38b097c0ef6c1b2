/** The threads for code that may block: the application's callbacks, and the administration. */
@NullMarked
package io.flaredb.client.internal.concurrent;

import org.jspecify.annotations.NullMarked;
