package io.flaredb.server.transaction;

import io.flaredb.kv.command.CommandResult;

/**
 * A region's response to a prepare.
 *
 * @param result {@link CommandResult.Prepared} or {@link CommandResult.LeaseEnded}
 * @param scanDigest the digest of the ranges that the region has locked
 */
public record Vote(CommandResult result, long scanDigest) {}
