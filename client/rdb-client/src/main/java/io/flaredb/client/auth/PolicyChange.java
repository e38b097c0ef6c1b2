package io.flaredb.client.auth;

import java.util.List;

/**
 * The result of a durable change to the users, roles or tokens.
 *
 * @param unconfirmedAddresses the servers that have not confirmed the change. They may enforce the
 *     previous policy until they reach the placement driver again. If the list is empty, the change
 *     is in force everywhere
 */
public record PolicyChange(List<String> unconfirmedAddresses) {
    public PolicyChange {
        unconfirmedAddresses = List.copyOf(unconfirmedAddresses);
    }
}
