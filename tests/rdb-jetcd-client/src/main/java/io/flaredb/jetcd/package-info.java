/** A program for EtcdClientsIT that uses jetcd with its own dependency versions. */
@NullMarked
package io.flaredb.jetcd;

import org.jspecify.annotations.NullMarked;
