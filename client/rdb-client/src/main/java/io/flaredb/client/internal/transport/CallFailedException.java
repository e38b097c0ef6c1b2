package io.flaredb.client.internal.transport;

import io.flaredb.net.connect.ConnectFailures;
import io.flaredb.net.connect.PdRedirect;
import io.flaredb.net.connect.TlsFailure;
import io.flaredb.runtime.RejectionReason;
import io.grpc.Status;
import org.jspecify.annotations.Nullable;

/** Signals that a call failed with a gRPC status. Internal to the client. */
public final class CallFailedException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final transient Status status;
    private final boolean maybeSent;
    private final @Nullable String explanation; // replaces the description of the status
    private final @Nullable String redirect;

    /**
     * Creates the exception.
     *
     * @param maybeSent false only if the server cannot have received the request
     */
    public CallFailedException(Status status, boolean maybeSent) {
        this(status, maybeSent, null);
    }

    CallFailedException(Status status, boolean maybeSent, @Nullable String explanation) {
        this(status, maybeSent, explanation, null);
    }

    private CallFailedException(
            Status status,
            boolean maybeSent,
            @Nullable String explanation,
            @Nullable String redirect) {
        super(status.toString(), status.getCause(), false, false);
        this.explanation = explanation;
        this.status = status;
        this.maybeSent = maybeSent;
        this.redirect = redirect;
    }

    /** Returns the failure of a call that a server redirected to the PD's leader, or else null. */
    public static @Nullable CallFailedException ifRedirected(Throwable error) {
        String leader = PdRedirect.leaderIn(Status.trailersFromThrowable(error));
        if (leader == null) {
            return null;
        }
        String explanation =
                leader.isEmpty() ? "knows no leader" : "reports that the leader is " + leader;
        return new CallFailedException(Status.fromThrowable(error), false, explanation, leader);
    }

    /**
     * Returns the failure of a call that threw while it was starting. gRPC does that if another
     * thread shuts the channel down, for example to change the route.
     */
    static CallFailedException whileStarting(RuntimeException thrown) {
        return new CallFailedException(
                Status.UNAVAILABLE
                        .withDescription("the call could not be started")
                        .withCause(thrown),
                true);
    }

    /** Returns the leader that a redirect names, as {@link PdRedirect#leaderIn} does. */
    public @Nullable String redirect() {
        return redirect;
    }

    public Status status() {
        return status;
    }

    public boolean maybeSent() {
        return maybeSent;
    }

    /** Returns whether the call was denied for a token or certificate that is now replaced. */
    public boolean isIdentityOutdated() {
        return status == IdentityInterceptor.OUTDATED;
    }

    /** Returns whether the call was not sent because of a TLS failure that a retry cannot fix. */
    public boolean isHandshakeFailure() {
        return !maybeSent && TlsFailure.of(status) != null;
    }

    /** Describes the failure as a phrase that follows the server's name. */
    public String describe() {
        if (explanation != null) {
            return explanation;
        }
        if (isBackpressure()) {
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

    /** Returns this failure with the reason why the request was not sent, if it was not. */
    CallFailedException explainedBy(ConnectProgress progress) {
        if (maybeSent || isBackpressure() || redirect != null || ErrorClassifier.isDenial(status)) {
            return this;
        }
        boolean timedOut =
                status.getCode() == Status.Code.DEADLINE_EXCEEDED
                        || status.getCode() == Status.Code.CANCELLED; // by the per-attempt timeout
        return new CallFailedException(
                status,
                false,
                timedOut ? progress.describeTimeout() : progress.describeFailure(connectFailure()));
    }

    private boolean isBackpressure() {
        return status == RequestBatcher.QUEUE_TIMEOUT || isPushback();
    }

    /** Returns whether a healthy store had no capacity for the request, which had no effect. */
    public boolean isPushback() {
        return status == RequestBatcher.BACKLOG || status == UnaryCall.PUSHBACK;
    }

    private String connectFailure() {
        String reason = ConnectFailures.describe(status);
        return reason == null ? description() : reason;
    }

    private String description() {
        String description = status.getDescription();
        if (description == null) {
            description = status.getCode().toString();
        }
        // That is true of this call, but an earlier attempt may have been applied.
        description = description.replace(RejectionReason.NO_EFFECT, "");
        Throwable cause = status.getCause();
        return cause == null ? description : description + ": " + cause.getMessage();
    }
}
