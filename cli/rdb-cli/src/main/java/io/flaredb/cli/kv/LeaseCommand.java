package io.flaredb.cli.kv;

import io.flaredb.cli.command.Between;
import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.JsonFields;
import io.flaredb.cli.output.Output;
import io.flaredb.client.FlareDb;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.LeaseEndedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.lease.Lease;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.lease.LeaseInfo;
import io.flaredb.client.lease.LeaseSummary;
import io.flaredb.client.lease.Leases;
import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Implements the {@code flaredb lease} commands. */
@Command(
        name = "lease",
        description = "Manage leases, which delete their CAS keys when they end.",
        subcommands = {
            LeaseCommand.GrantLease.class,
            LeaseCommand.KeepAlive.class,
            LeaseCommand.ListLeases.class,
            LeaseCommand.RevokeLease.class,
            LeaseCommand.RevokeAllLeases.class,
            LeaseCommand.ShowLease.class
        })
public final class LeaseCommand extends CommandGroup {
    private static final String ENDED_HELP = "%nExit code 4: the lease has ended or never existed.";

    record LeaseJson(String id, long ttlMs) {}

    record LeaseSummaryJson(String id, long ttlMs, long remainingMs, @Nullable String owner) {}

    @Command(
            name = "grant",
            description = "Create a lease and print its ID.",
            footer = {
                "%nExample:",
                "  id=$(flaredb lease grant --ttl 10s)",
                "  flaredb cas put services/a 10.0.0.7 --expect any --lease $id",
                "  flaredb lease keep-alive $id"
            })
    static final class GrantLease extends ClientCommand {
        @Between(min = "1s", max = "3650d")
        @Option(
                names = "--ttl",
                required = true,
                paramLabel = "DURATION",
                description =
                        "The lease ends if it is not renewed for this long, from 1s to 3650d. Units: ms, s, m, h, d.")
        private Duration ttl;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            LeaseId id = WriteOutcomeResolver.grant(() -> db.leases().grantUnmanaged(ttl));
            return output.result(new LeaseJson(id.toString(), ttl.toMillis()), id.toString());
        }
    }

    /** A command for one lease. An ended lease is reported as not found. */
    abstract static class ExistingLeaseCommand extends ClientCommand {
        @Parameters(paramLabel = "ID", description = "The ID that 'lease grant' printed.")
        private LeaseId id;

        @Override
        protected final ExitCode run(FlareDb db, Output output) {
            try {
                return run(db.leases(), id, output);
            } catch (LeaseEndedException e) {
                throw new CommandException(ExitCode.NOT_FOUND, e.getMessage());
            }
        }

        abstract ExitCode run(Leases leases, LeaseId id, Output output);
    }

    @Command(
            name = "keep-alive",
            description = "Renew a lease until this command is stopped.",
            footer = {
                "%nPrints the lease's TTL after the first renewal. Stopping the command does not revoke the lease; it then expires after its TTL.",
                ENDED_HELP,
                "Exit code 5: the first renewal failed. Later ones are retried through an outage."
            })
    static final class KeepAlive extends ExistingLeaseCommand {
        @Option(names = "--once", description = "Renew the lease once and exit.")
        private boolean once;

        @Override
        ExitCode run(Leases leases, LeaseId id, Output output) {
            if (once) {
                printTtl(id, leases.renew(id), output);
                return ExitCode.OK;
            }
            Lease lease = leases.keepAlive(id);
            printTtl(id, lease.ttl(), output);
            try {
                while (true) {
                    CountDownLatch lost = new CountDownLatch(1);
                    lease.onLost(lost::countDown);
                    lost.await();
                    lease = resume(leases, id);
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                return ExitCode.OK;
            }
        }

        /** Retries through an outage, after which the lease gets a grace period. */
        private static Lease resume(Leases leases, LeaseId id) throws InterruptedException {
            while (true) {
                try {
                    return leases.keepAlive(id);
                } catch (UnavailableException e) {
                    // The call has already retried with backoff until its timeout.
                    if (Thread.interrupted()) {
                        throw new InterruptedException();
                    }
                }
            }
        }

        private static void printTtl(LeaseId id, Duration ttl, Output output) {
            output.result(
                    new LeaseJson(id.toString(), ttl.toMillis()),
                    "ttl " + ExpiryFormat.seconds(ttl));
            output.finish();
        }
    }

    @Command(name = "revoke", description = "End a lease and delete its keys.", footer = ENDED_HELP)
    static final class RevokeLease extends ExistingLeaseCommand {
        @Override
        ExitCode run(Leases leases, LeaseId id, Output output) {
            WriteOutcomeResolver.write(() -> leases.revoke(id));
            return output.acknowledge("revoked");
        }
    }

    @Command(
            name = "list",
            description =
                    "List the leases of all users or of one. Only for cluster administrators.")
    static final class ListLeases extends ClientCommand {
        private static final int PAGE_LEASES = 10_000;

        @Option(
                names = "--user",
                paramLabel = "USER",
                description = "The owner, which may have been deleted. Default: all users.")
        private @Nullable String user;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            Leases leases = db.leases();
            Stream<LeaseSummary> all =
                    Stream.iterate(
                                    leases.list(user, null, PAGE_LEASES),
                                    page -> !page.isEmpty(),
                                    page ->
                                            page.size() < PAGE_LEASES
                                                    ? List.of()
                                                    : leases.list(
                                                            user, page.getLast().id(), PAGE_LEASES))
                            .flatMap(List::stream);
            Iterator<LeaseSummary> iterator = all.iterator();
            return output.entries(() -> iterator, ListLeases::line, ListLeases::json);
        }

        private static String line(LeaseSummary lease) {
            return "%s\tttl %s\tremaining %s%s"
                    .formatted(
                            lease.id(),
                            ExpiryFormat.seconds(lease.ttl()),
                            ExpiryFormat.seconds(lease.remaining()),
                            lease.owner().isEmpty() ? "" : "\towner " + lease.owner());
        }

        private static LeaseSummaryJson json(LeaseSummary lease) {
            return new LeaseSummaryJson(
                    lease.id().toString(),
                    lease.ttl().toMillis(),
                    lease.remaining().toMillis(),
                    lease.owner().isEmpty() ? null : lease.owner());
        }
    }

    @Command(
            name = "revoke-all",
            description =
                    "End all leases of a user and delete their keys. Only for cluster administrators.",
            footer =
                    "%nPrints the number of revoked leases. The command is safe to repeat after a failure.")
    static final class RevokeAllLeases extends ClientCommand {
        @Option(
                names = "--user",
                required = true,
                paramLabel = "USER",
                description = "The owner, which may have been deleted.")
        private String user;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            if (user.isEmpty()) { // an unset shell variable must not select the leases without an
                // owner
                throw new InvalidRequestException("--user is empty; give the name of a user");
            }
            return output.count(db.leases().revokeAll(user));
        }
    }

    @Command(
            name = "show",
            description = "Show a lease's TTL, remaining time, owner and keys.",
            footer = ENDED_HELP)
    static final class ShowLease extends ExistingLeaseCommand {
        @Override
        ExitCode run(Leases leases, LeaseId id, Output output) {
            Optional<LeaseInfo> found = leases.inspect(id);
            if (found.isEmpty()) {
                output.result(
                        new JsonFields().add("found", false).add("id", id.toString()),
                        () ->
                                output.diagnostic(
                                        "not found: lease " + id + " has ended or never existed"));
                return ExitCode.NOT_FOUND;
            }
            LeaseInfo lease = found.get();
            String owner = lease.owner().isEmpty() ? null : lease.owner();
            if (output.isJson()) {
                output.json(
                        new JsonFields()
                                .add("found", true)
                                .add("id", id.toString())
                                .add("ttl_ms", lease.ttl().toMillis())
                                .add("remaining_ms", lease.remaining().toMillis())
                                .add("owner", owner)
                                .add("keys", lease.keys()));
                return ExitCode.OK;
            }
            output.line("ttl " + ExpiryFormat.seconds(lease.ttl()));
            output.line("remaining " + ExpiryFormat.seconds(lease.remaining()));
            if (owner != null) {
                output.line("owner " + owner);
            }
            lease.keys().forEach(key -> output.line("key " + output.encoded(key)));
            return ExitCode.OK;
        }
    }
}
