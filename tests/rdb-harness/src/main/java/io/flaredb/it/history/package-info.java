/**
 * Operation histories and a linearizability checker.
 *
 * <p>A {@link io.flaredb.it.history.Recorder} records the call and return of each operation. {@link
 * io.flaredb.it.history.checker.LinearizabilityChecker} searches for an order that the {@link
 * io.flaredb.it.history.model.Model} of a register allows. All client threads share the recorder;
 * everything else is confined to the checking thread.
 */
@NullMarked
package io.flaredb.it.history;

import org.jspecify.annotations.NullMarked;
