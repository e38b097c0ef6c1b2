package io.flaredb.cli.auth;

import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Table;
import io.flaredb.client.FlareDb;
import io.flaredb.client.auth.Auth;
import io.flaredb.client.auth.IssuedToken;
import io.flaredb.client.auth.PolicyChange;
import io.flaredb.client.auth.TokenInfo;
import io.flaredb.client.auth.UserInfo;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.TypeConversionException;

/** Implements the {@code flaredb user token} commands. */
@Command(
        name = "token",
        description = "Create, list and revoke tokens.",
        subcommands = {
            TokenCommand.CreateToken.class,
            TokenCommand.ListTokens.class,
            TokenCommand.RevokeToken.class
        })
final class TokenCommand extends CommandGroup {
    record IssuedTokenJson(String token, String id, String user, @Nullable String expires) {}

    record TokenListJson(List<TokenJson> tokens) {}

    record TokenJson(
            String id, String user, String created, @Nullable String expires, boolean expired) {}

    @Command(
            name = "create",
            description = "Create a token and print it.",
            footer =
                    "%nThe cluster stores only a hash, so the token cannot be shown again. Save it in a file for --token-file.")
    static final class CreateToken extends ClientCommand {
        @Parameters(index = "0", paramLabel = "USER", description = "The user's name.")
        private String user;

        @Option(
                names = "--ttl",
                paramLabel = "DURATION",
                converter = Lifetime.class,
                description =
                        "The token's lifetime, from 1s to 3650d. Units: s, m, h, d. Default: the token does not expire.")
        private @Nullable Duration ttl;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            IssuedToken issued =
                    ttl == null ? db.auth().createToken(user) : db.auth().createToken(user, ttl);
            if (output.isJson()) {
                output.json(
                        new IssuedTokenJson(
                                issued.token(), issued.info().id(), user, expiry(issued.info())));
            } else {
                output.line(issued.token());
            }
            return ExitCode.OK;
        }
    }

    @Command(name = "list", description = "List tokens, without their secrets.")
    static final class ListTokens extends ClientCommand {
        @Parameters(
                arity = "0..1",
                paramLabel = "USER",
                description = "The user's name. Default: all users.")
        private @Nullable String user;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            List<UserInfo> users = user == null ? db.auth().users() : List.of(db.auth().user(user));
            List<TokenJson> tokens = users.stream().flatMap(each -> json(each).stream()).toList();
            if (output.isJson()) {
                output.json(new TokenListJson(tokens));
            } else {
                print(tokens, output);
            }
            return ExitCode.OK;
        }
    }

    @Command(name = "revoke", description = "Revoke a token.")
    static final class RevokeToken extends PolicyChangeCommand {
        @Parameters(
                index = "0",
                paramLabel = "ID",
                description = "The ID from 'user token list', or the complete token.")
        private String id;

        RevokeToken() {
            super("revoked");
        }

        @Override
        PolicyChange change(Auth auth) {
            return auth.revokeToken(id);
        }
    }

    /** Parses the lifetime of a token. */
    static final class Lifetime implements ITypeConverter<Duration> {
        private static final Pattern LIFETIME = Pattern.compile("([0-9]{1,9})([smhd])");

        @Override
        public Duration convert(String text) {
            Matcher matcher = LIFETIME.matcher(text);
            if (matcher.matches()) {
                ChronoUnit unit =
                        switch (matcher.group(2)) {
                            case "s" -> ChronoUnit.SECONDS;
                            case "m" -> ChronoUnit.MINUTES;
                            case "h" -> ChronoUnit.HOURS;
                            default -> ChronoUnit.DAYS;
                        };
                Duration ttl = Duration.of(Long.parseLong(matcher.group(1)), unit);
                if (ttl.isPositive() && ttl.compareTo(Duration.ofDays(3_650)) <= 0) {
                    return ttl;
                }
            }
            throw new TypeConversionException(
                    "'"
                            + text
                            + "' is not a duration between 1s and 3650d (units: s, m, h, d; for example 90d)");
        }
    }

    static void print(List<TokenJson> tokens, Output output) {
        Table table = new Table("TOKEN ID", "USER", "CREATED", "EXPIRES");
        for (TokenJson token : tokens) {
            table.add(
                    List.of(
                            token.id(),
                            token.user(),
                            token.created(),
                            Objects.toString(token.expires(), "never")
                                    + (token.expired() ? " (expired)" : "")));
        }
        table.lines().forEach(output::line);
    }

    static List<TokenJson> json(UserInfo user) {
        Instant now = Instant.now();
        return user.tokens().stream()
                .map(token ->
                        new TokenJson(
                                token.id(),
                                user.name(),
                                format(token.created()),
                                expiry(token),
                                token.expires().filter(now::isAfter).isPresent()))
                .toList();
    }

    private static @Nullable String expiry(TokenInfo token) {
        return token.expires().map(TokenCommand::format).orElse(null);
    }

    private static String format(Instant time) {
        return time.truncatedTo(ChronoUnit.SECONDS).toString();
    }
}
