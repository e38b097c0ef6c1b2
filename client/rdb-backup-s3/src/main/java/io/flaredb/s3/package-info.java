/** Stores backups in Amazon S3 or a compatible object store. Runs on the caller's thread. */
@NullMarked
package io.flaredb.s3;

import org.jspecify.annotations.NullMarked;
