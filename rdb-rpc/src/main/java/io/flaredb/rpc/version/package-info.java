/**
 * The cluster version, which keeps new log commands, formats and RPCs disabled during a rolling
 * upgrade until every node supports them.
 */
@NullMarked
package io.flaredb.rpc.version;

import org.jspecify.annotations.NullMarked;
