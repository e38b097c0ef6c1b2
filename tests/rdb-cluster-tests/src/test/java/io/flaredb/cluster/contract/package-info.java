/** The contracts of the Java API. Each runs against an embedded store and against servers. */
@NullMarked
package io.flaredb.cluster.contract;

import org.jspecify.annotations.NullMarked;
