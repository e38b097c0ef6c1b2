/**
 * Validates the requests for a key space, and executes its reads, on the store that has its region.
 */
@NullMarked
package io.flaredb.etcd.request;

import org.jspecify.annotations.NullMarked;
