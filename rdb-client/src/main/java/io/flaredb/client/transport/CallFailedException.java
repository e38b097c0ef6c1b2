package io.flaredb.client.transport;

import io.grpc.Status;
import java.net.ConnectException;
import java.net.UnknownHostException;

/** Signals that a call failed with a gRPC status. Internal to the client. */
public final class CallFailedException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final transient Status status;
    private final boolean maybeSent;

    /**
     * Creates the exception.
     *
     * @param maybeSent false only if the server cannot have received the request
     */
    public CallFailedException(Status status, boolean maybeSent) {
        super(status.toString(), status.getCause(), false, false);
        this.status = status;
        this.maybeSent = maybeSent;
    }

    public Status status() {
        return status;
    }

    public boolean maybeSent() {
        return maybeSent;
    }

    /** Describes the failure as a phrase that follows the server's name. */
    public String describe() {
        if (status == LargeRequestLimiter.QUEUE_TIMEOUT
                || status == RequestBatcher.QUEUE_TIMEOUT
                || status == UnaryCall.PUSHBACK) {
            return description();
        }
        if (!maybeSent) {
            return "cannot be reached: " + connectFailure();
        }
        return switch (status.getCode()) {
            case DEADLINE_EXCEEDED -> "has not responded";
            case UNAVAILABLE, CANCELLED -> "is unavailable: " + description();
            default -> "failed: " + status.getCode() + ": " + description();
        };
    }

    private String connectFailure() {
        for (Throwable t = status.getCause(); t != null; t = t.getCause()) {
            if (t instanceof UnknownHostException) {
                return "unknown host";
            }
            // The JDK's exception usually means a refused connection. Other causes have their own
            // message.
            if (t instanceof ConnectException && t.getCause() instanceof ConnectException) {
                return "connection refused";
            }
        }
        return status.getCode() == Status.Code.DEADLINE_EXCEEDED
                ? "no connection could be made"
                : description();
    }

    private String description() {
        String description = status.getDescription();
        if (description == null) {
            description = status.getCode().toString();
        }
        Throwable cause = status.getCause();
        return cause == null ? description : description + ": " + cause.getMessage();
    }
}
