/** The fuzz target for the files of a backup, whose decoders are not public. */
@NullMarked
package io.flaredb.client.internal.backups;

import org.jspecify.annotations.NullMarked;
