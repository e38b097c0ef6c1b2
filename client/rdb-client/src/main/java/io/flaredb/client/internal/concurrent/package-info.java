/** The threads that run the application's callbacks, which may block. */
@NullMarked
package io.flaredb.client.internal.concurrent;

import org.jspecify.annotations.NullMarked;
