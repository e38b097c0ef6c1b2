/**
 * Makes a read of CAS keys return one state although it takes several requests. The Java client and
 * the stores that forward requests share it. It owns no thread, and never blocks.
 */
@NullMarked
package io.flaredb.client.internal.consistency;

import org.jspecify.annotations.NullMarked;
