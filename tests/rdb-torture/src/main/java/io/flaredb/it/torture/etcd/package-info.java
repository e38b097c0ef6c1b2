/** The torture test's clients of the etcd API, and the checks of their histories. */
@NullMarked
package io.flaredb.it.torture.etcd;

import org.jspecify.annotations.NullMarked;
