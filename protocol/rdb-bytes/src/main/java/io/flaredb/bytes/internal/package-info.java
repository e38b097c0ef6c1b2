/**
 * The byte layouts that clients and servers share: namespaces, lease IDs, counters and digests. Not
 * part of the API.
 */
@NullMarked
package io.flaredb.bytes.internal;

import org.jspecify.annotations.NullMarked;
