/**
 * A background workload that records its acknowledged writes and verifies the database against
 * them.
 *
 * <p>Except for the shared counter, each key has a single writer thread, which owns the key's model
 * while the load runs. After an operation with an unknown outcome, the model allows several states.
 */
@NullMarked
package io.flaredb.it.load;

import org.jspecify.annotations.NullMarked;
