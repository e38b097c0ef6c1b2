package io.flaredb.client;

import org.jspecify.annotations.Nullable;

/**
 * The base class of all FlareDB errors. The subclass indicates whether the operation may have taken
 * effect and whether to retry it.
 *
 * <table>
 * <caption>Effect and retry policy by exception</caption>
 * <tr><th>Exception</th><th>Took effect?</th><th>Retry?</th></tr>
 * <tr><td>{@link InvalidRequestException}</td><td>no</td><td>no</td></tr>
 * <tr><td>{@link RequestRejectedException}</td><td>no</td><td>after fixing the cause</td></tr>
 * <tr><td>{@link AccessDeniedException}</td><td>no</td><td>after fixing the credentials</td></tr>
 * <tr><td>{@link UnavailableException}</td><td>no</td>
 *     <td>yes, unless the thread was interrupted</td></tr>
 * <tr><td>{@link OutcomeUnknownException}</td><td>possibly, now or later</td>
 *     <td>if {@code resolve()} reports that it was not applied</td></tr>
 * <tr><td>{@link CorruptionException}</td><td>possibly</td><td>no; alert an operator</td></tr>
 * </table>
 *
 * <p>A version conflict is not an error; see {@link CasResult.Conflict}.
 */
public abstract sealed class FlareDbException extends RuntimeException
        permits InvalidRequestException,
                RequestRejectedException,
                AccessDeniedException,
                UnavailableException,
                OutcomeUnknownException,
                CorruptionException {

    private static final long serialVersionUID = 1;

    private final String message;

    FlareDbException(String message, @Nullable Throwable cause) {
        super(message, cause);
        this.message = message;
    }

    /** Returns a one-line description of the failure; never null. */
    @Override
    public String getMessage() {
        return message;
    }

    /**
     * Returns an exception of the same type and message with the stack trace of the calling thread
     * and this exception as its cause. Use it to rethrow the failure of a future, whose own stack
     * trace belongs to a client thread. The blocking methods do this automatically.
     */
    public abstract FlareDbException withCallerStack();
}
