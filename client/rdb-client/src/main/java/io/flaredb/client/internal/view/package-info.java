/** Implements snapshots with the ordinary read operations. */
@NullMarked
package io.flaredb.client.internal.view;

import org.jspecify.annotations.NullMarked;
