package io.flaredb.storage.engine;

import io.flaredb.storage.ScanPage;
import io.flaredb.storage.cas.CasEntry;

/**
 * One page of a region's CAS entries, with the log entry after which it was read.
 *
 * @param appliedIndex unsigned. The page reflects exactly the log entries up to this one
 */
public record AppliedPage(ScanPage<CasEntry> page, long appliedIndex) {}
