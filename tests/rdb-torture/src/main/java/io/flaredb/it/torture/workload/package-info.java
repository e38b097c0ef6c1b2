/** The client threads of the torture test and the statistics that they share. */
@NullMarked
package io.flaredb.it.torture.workload;

import org.jspecify.annotations.NullMarked;
