/** A program for EtcdClientsIT that uses jetcd with the library versions that jetcd declares. */
@NullMarked
package io.flaredb.jetcd;

import org.jspecify.annotations.NullMarked;
