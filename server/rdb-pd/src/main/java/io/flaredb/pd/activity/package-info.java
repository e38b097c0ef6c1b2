/**
 * Derives request rates and their recent history from the stores' heartbeats. The state is in the
 * leader's memory only, and has no thread of its own.
 */
@NullMarked
package io.flaredb.pd.activity;

import org.jspecify.annotations.NullMarked;
