package io.flaredb.server.transaction;

import com.google.protobuf.ByteString;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.ResultCodec;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.ServerIsBusy;
import io.flaredb.proto.kv.TxnPrepareResponse;
import io.flaredb.server.contention.ReservedException;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A region's response to a prepare.
 *
 * @param result {@link CommandResult.Prepared}, {@link CommandResult.LeaseEnded} or {@link
 *     CommandResult.IncrementFailed}
 * @param scanDigest the digest of the ranges that the region has locked
 */
public record Vote(CommandResult result, long scanDigest) {
    public static final Vote CONFLICT =
            new Vote(new CommandResult.Prepared(false, List.of(), List.of()), 0);

    /** Decodes a response, or throws its failure. */
    static Vote of(TxnPrepareResponse response) {
        if (response.getReserved()) {
            throw new ReservedException();
        }
        if (response.hasBusy()) {
            throw new RegionException(
                    RegionError.newBuilder().setServerIsBusy(response.getBusy()).build());
        }
        return new Vote(
                ResultCodec.decode(response.getResult().toByteArray()), response.getScanDigest());
    }

    TxnPrepareResponse toResponse() {
        return TxnPrepareResponse.newBuilder()
                .setResult(ByteString.copyFrom(ResultCodec.encode(result)))
                .setScanDigest(scanDigest)
                .build();
    }

    /**
     * Returns the reason if a prepare has failed only because its region is busy, and otherwise
     * null.
     */
    static @Nullable ServerIsBusy busyReason(Throwable failure) {
        return switch (Futures.unwrap(failure)) {
            case BlockedException e ->
                    RegionErrors.serverIsBusy(e.reason()).error().getServerIsBusy();
            case RegionException e when e.error().hasServerIsBusy() -> e.error().getServerIsBusy();
            default -> null;
        };
    }
}
