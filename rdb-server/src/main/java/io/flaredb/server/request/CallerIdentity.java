package io.flaredb.server.request;

/**
 * Identifies the sender of a request to the {@link Authorizer}.
 *
 * @param name the name of the principal, used in error messages
 */
public record CallerIdentity(String name) {
    /** A remote client that has not authenticated. */
    public static final CallerIdentity ANONYMOUS = new CallerIdentity("anonymous");

    /** The application that embeds the store in its own process. */
    public static final CallerIdentity EMBEDDED = new CallerIdentity("embedded");
}
