package io.flaredb.server.history;

import java.util.List;

/**
 * The changes of one key range in a part of a stored history.
 *
 * @param events in order; empty if that part has only changes of other keys
 * @param end the position at which the next page starts
 * @param sizeBytes the approximate heap size of the events
 */
public record HistoryPage(List<HistoryEvent> events, HistoryPosition end, long sizeBytes) {}
