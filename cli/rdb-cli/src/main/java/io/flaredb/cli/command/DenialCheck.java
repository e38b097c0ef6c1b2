package io.flaredb.cli.command;

import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.net.connect.TlsFailure;
import io.flaredb.rpc.address.OneShotCall;
import io.grpc.Status;
import java.util.List;

/**
 * Ends a command that calls servers directly if a retry with the same credentials cannot succeed.
 */
public final class DenialCheck {
    private DenialCheck() {}

    /**
     * Waits for the calls, of which there must be at least one.
     *
     * @throws CommandException if each was denied or failed in the TLS handshake
     */
    public static void throwIfAllDenied(List<? extends OneShotCall<?>> calls) {
        if (!calls.stream().map(OneShotCall::status).allMatch(DenialCheck::isDenied)) {
            return;
        }
        OneShotCall<?> call = calls.getFirst();
        TlsFailure tls = TlsFailure.of(call.status());
        throw new CommandException(
                ExitCode.ACCESS_DENIED,
                tls != null
                        ? "cannot connect to " + call.address() + ": " + tls.description()
                        : "%s denied access: %s; this command authenticates with --tls-cert and --tls-key, not with a token"
                                .formatted(call.address(), call.status().getDescription()));
    }

    private static boolean isDenied(Status status) {
        return status.getCode() == Status.Code.UNAUTHENTICATED
                || status.getCode() == Status.Code.PERMISSION_DENIED
                || TlsFailure.of(status) != null;
    }
}
