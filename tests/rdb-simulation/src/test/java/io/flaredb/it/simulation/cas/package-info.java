/**
 * The clients and checkers for the leases and watches of CAS keys. The checkers know only what
 * clients have sent and received, so they share no code with the state machine.
 */
@NullMarked
package io.flaredb.it.simulation.cas;

import org.jspecify.annotations.NullMarked;
