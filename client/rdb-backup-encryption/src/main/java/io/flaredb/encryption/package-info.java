/** Encrypts and authenticates the files of backups. Runs on the caller's thread. */
@NullMarked
package io.flaredb.encryption;

import org.jspecify.annotations.NullMarked;
