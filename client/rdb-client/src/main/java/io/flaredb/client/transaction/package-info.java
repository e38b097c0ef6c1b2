/**
 * Strictly serializable transactions over the CAS key space. See {@link
 * io.flaredb.client.FlareDb#transaction}.
 */
@NullMarked
package io.flaredb.client.transaction;

import org.jspecify.annotations.NullMarked;
