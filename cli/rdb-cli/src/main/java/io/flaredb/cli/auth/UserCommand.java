package io.flaredb.cli.auth;

import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Table;
import io.flaredb.client.FlareDb;
import io.flaredb.client.auth.Auth;
import io.flaredb.client.auth.CallerInfo;
import io.flaredb.client.auth.PolicyChange;
import io.flaredb.client.auth.RoleInfo;
import io.flaredb.client.auth.UserInfo;
import io.flaredb.rpc.auth.CallerIdentity;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Implements the {@code flaredb user} commands. */
@Command(
        name = "user",
        description = "Manage users and their tokens.",
        footer =
                "%nA cluster enforces users and roles if it runs with TLS. They can be prepared without it.",
        subcommands = {
            UserCommand.CreateUser.class,
            UserCommand.DeleteUser.class,
            UserCommand.ListUsers.class,
            UserCommand.ShowUser.class,
            UserCommand.GrantRole.class,
            UserCommand.RevokeRole.class,
            TokenCommand.class,
            UserCommand.WhoAmI.class
        })
public final class UserCommand extends CommandGroup {
    record UserListJson(List<UserJson> users) {}

    record UserJson(String name, List<String> roles, List<TokenCommand.TokenJson> tokens) {}

    record CallerJson(@Nullable String user, List<RoleCommand.RoleJson> roles) {}

    @Command(
            name = "create",
            description = "Create a user.",
            footer =
                    "%nThe user authenticates with a token from 'user token create', or with a certificate from 'cert create-client'.")
    static final class CreateUser extends PolicyChangeCommand {
        @Parameters(
                index = "0",
                paramLabel = "USER",
                description = "The name: 1 to 64 letters, digits or characters of _.@-")
        private String user;

        @Option(
                names = "--role",
                paramLabel = "ROLE",
                split = ",",
                description = "Existing roles to give to the user.")
        private List<String> roles = new ArrayList<>();

        CreateUser() {
            super("created");
        }

        @Override
        PolicyChange change(Auth auth) {
            return auth.createUser(user, roles.toArray(String[]::new));
        }
    }

    @Command(
            name = "delete",
            description = "Delete a user and its tokens.",
            footer =
                    "%nThe user's certificates are rejected until a user of the same name is created. Its leases remain; see 'flaredb lease revoke-all'.")
    static final class DeleteUser extends PolicyChangeCommand {
        @Parameters(index = "0", paramLabel = "USER", description = "The user's name.")
        private String user;

        DeleteUser() {
            super("deleted");
        }

        @Override
        PolicyChange change(Auth auth) {
            return auth.deleteUser(user);
        }
    }

    @Command(name = "grant-role", description = "Give a role to a user.")
    static final class GrantRole extends PolicyChangeCommand {
        @Parameters(index = "0", paramLabel = "USER", description = "The user's name.")
        private String user;

        @Parameters(index = "1", paramLabel = "ROLE", description = "The role's name.")
        private String role;

        GrantRole() {
            super("granted");
        }

        @Override
        PolicyChange change(Auth auth) {
            return auth.grantRole(user, role);
        }
    }

    @Command(name = "revoke-role", description = "Take a role from a user.")
    static final class RevokeRole extends PolicyChangeCommand {
        @Parameters(index = "0", paramLabel = "USER", description = "The user's name.")
        private String user;

        @Parameters(index = "1", paramLabel = "ROLE", description = "The role's name.")
        private String role;

        RevokeRole() {
            super("revoked");
        }

        @Override
        PolicyChange change(Auth auth) {
            return auth.revokeRole(user, role);
        }
    }

    @Command(name = "list", description = "List the users.")
    static final class ListUsers extends ClientCommand {
        @Override
        protected ExitCode run(FlareDb db, Output output) {
            List<UserInfo> users = db.auth().users();
            if (output.isJson()) {
                output.json(new UserListJson(users.stream().map(UserCommand::json).toList()));
            } else {
                print(users, output);
            }
            return ExitCode.OK;
        }
    }

    @Command(name = "show", description = "Show a user's roles, grants and tokens.")
    static final class ShowUser extends ClientCommand {
        @Parameters(index = "0", paramLabel = "USER", description = "The user's name.")
        private String user;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            UserInfo found = db.auth().user(user);
            if (output.isJson()) {
                output.json(json(found));
                return ExitCode.OK;
            }
            List<RoleInfo> roles =
                    db.auth().roles().stream()
                            .filter(role -> found.roles().contains(role.name()))
                            .toList();
            print(List.of(found), output);
            printRoles(roles, output);
            if (!found.tokens().isEmpty()) {
                output.line("");
                TokenCommand.print(TokenCommand.json(found), output);
            }
            return ExitCode.OK;
        }
    }

    @Command(
            name = "whoami",
            description = "Show the user and the grants of the given credentials.")
    static final class WhoAmI extends ClientCommand {
        @Override
        protected ExitCode run(FlareDb db, Output output) {
            CallerInfo caller = db.auth().whoAmI();
            if (output.isJson()) {
                output.json(
                        new CallerJson(
                                caller.user().orElse(null), RoleCommand.json(caller.roles())));
            } else {
                output.line(
                        caller.user()
                                .orElse(
                                        "anonymous (the cluster has no TLS and allows every operation)"));
                printRoles(caller.roles(), output);
            }
            return ExitCode.OK;
        }
    }

    private static void print(List<UserInfo> users, Output output) {
        Table table = new Table("USER", "ROLES", "TOKENS");
        for (UserInfo user : users) {
            String none = user.name().equals(CallerIdentity.ROOT) ? "(all permissions)" : "-";
            table.add(
                    List.of(
                            user.name(),
                            user.roles().isEmpty() ? none : String.join(",", user.roles()),
                            String.valueOf(user.tokens().size())));
        }
        table.lines().forEach(output::line);
    }

    private static void printRoles(List<RoleInfo> roles, Output output) {
        if (!roles.isEmpty()) {
            output.line("");
            RoleCommand.print(roles, output);
        }
    }

    private static UserJson json(UserInfo user) {
        return new UserJson(user.name(), user.roles(), TokenCommand.json(user));
    }
}
