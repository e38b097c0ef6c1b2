package io.flaredb.cli.auth;

import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.client.auth.PolicyChange;
import java.util.List;

/** Reports the changes of users and roles. */
final class PolicyChanges {
    private PolicyChanges() {}

    /**
     * Acknowledges a change, and warns of servers that have not confirmed it.
     *
     * @param result the field of the JSON output, for example "created"
     */
    static ExitCode report(PolicyChange change, String result, Output output) {
        List<String> unconfirmed = change.unconfirmedAddresses();
        if (!unconfirmed.isEmpty()) {
            output.diagnostic(
                    "warning: the change is stored, but %s did not confirm it; a server enforces it when it reaches the placement driver again"
                            .formatted(String.join(", ", unconfirmed)));
        }
        return output.acknowledge(result);
    }
}
