package io.flaredb.cli.auth;

import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.client.FlareDb;
import io.flaredb.client.auth.Auth;
import io.flaredb.client.auth.PolicyChange;
import java.util.List;

/**
 * Base class for the commands that change users or roles. It warns of servers that have not
 * confirmed the change.
 */
abstract class PolicyChangeCommand extends ClientCommand {
    private final String result;

    /**
     * @param result the field of the JSON output, for example "created"
     */
    PolicyChangeCommand(String result) {
        this.result = result;
    }

    abstract PolicyChange change(Auth auth);

    @Override
    protected final ExitCode run(FlareDb db, Output output) {
        List<String> unconfirmed = change(db.auth()).unconfirmedAddresses();
        if (!unconfirmed.isEmpty()) {
            output.diagnostic(
                    "warning: the change is stored, but %s did not confirm it; a server enforces it when it reaches the placement driver again"
                            .formatted(String.join(", ", unconfirmed)));
        }
        return output.acknowledge(result);
    }
}
