/**
 * Counts and times the clients' requests for the store's heartbeats. Any thread records requests,
 * and the heartbeat thread collects them.
 */
@NullMarked
package io.flaredb.server.traffic;

import org.jspecify.annotations.NullMarked;
