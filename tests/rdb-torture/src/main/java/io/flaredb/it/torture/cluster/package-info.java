/**
 * The processes of a torture run and their fault injectors. Confined to the main thread of a run.
 */
@NullMarked
package io.flaredb.it.torture.cluster;

import org.jspecify.annotations.NullMarked;
