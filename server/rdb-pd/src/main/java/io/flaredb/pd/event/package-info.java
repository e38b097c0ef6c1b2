/**
 * Keeps the cluster's recent events for operators. Any thread adds events, and one background
 * thread persists them.
 */
@NullMarked
package io.flaredb.pd.event;

import org.jspecify.annotations.NullMarked;
