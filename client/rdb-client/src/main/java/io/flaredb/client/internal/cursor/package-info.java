/** The content and the text format of watch cursors. Internal API. All types are immutable. */
@NullMarked
package io.flaredb.client.internal.cursor;

import org.jspecify.annotations.NullMarked;
