/** The files of a backup, and the procedures that create and restore one. */
@NullMarked
package io.flaredb.client.internal.backups;

import org.jspecify.annotations.NullMarked;
