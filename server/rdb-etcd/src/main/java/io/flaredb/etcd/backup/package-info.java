/** Selects, converts and verifies the records of etcd key spaces in FlareDB's backups. */
@NullMarked
package io.flaredb.etcd.backup;

import org.jspecify.annotations.NullMarked;
