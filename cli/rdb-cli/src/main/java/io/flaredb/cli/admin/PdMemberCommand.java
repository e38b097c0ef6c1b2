package io.flaredb.cli.admin;

import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.command.Converters;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Table;
import io.flaredb.cli.output.Uint64;
import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.PdMemberInfo;
import io.flaredb.net.HostAndPort;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** Implements {@code flaredb pd member} and {@code flaredb pd transfer-leader}. */
@Command(
        name = "member",
        description = "List, add and remove PD members.",
        subcommands = {
            PdMemberCommand.ListMembers.class,
            PdMemberCommand.AddMember.class,
            PdMemberCommand.RemoveMember.class
        })
public final class PdMemberCommand extends CommandGroup {
    private static final String MEMBER_ID = "The member ID, as shown by 'pd member list'.";

    record MemberListJson(List<MemberJson> members) {}

    record MemberJson(
            Uint64 id,
            String address,
            boolean leader,
            String state,
            @Nullable String problem,
            @Nullable VersionJson version) {}

    record AddedMemberJson(Uint64 id, String address) {}

    @Command(name = "list", description = "List the PD members and their states.")
    static final class ListMembers extends ClientCommand {
        @Override
        protected ExitCode run(FlareDb db, Output output) {
            List<PdMemberInfo> members = db.cluster().pdMembers();
            if (output.isJson()) {
                output.json(
                        new MemberListJson(members.stream().map(PdMemberCommand::json).toList()));
                return ExitCode.OK;
            }
            Table table = new Table("MEMBER", "ADDRESS", "ROLE", "STATE", "VERSION");
            for (PdMemberInfo member : members) {
                table.add(
                        List.of(
                                Long.toUnsignedString(member.id()),
                                member.address(),
                                member.leader() ? "leader" : "follower",
                                state(member)
                                        + (member.problem().isEmpty()
                                                ? ""
                                                : " (" + member.problem() + ")"),
                                member.version()
                                        .map(VersionJson::of)
                                        .map(VersionJson::text)
                                        .orElse("-")));
            }
            table.lines().forEach(output::line);
            return ExitCode.OK;
        }
    }

    @Command(
            name = "add",
            description = "Make a running process a PD member.",
            footer =
                    "%nStart the process first, with 'flaredb pd --join' and an empty data directory. The command returns when the new member votes.")
    static final class AddMember extends ClientCommand {
        @Parameters(
                paramLabel = "HOST:PORT",
                converter = Converters.AdvertisedAddress.class,
                description = "The advertised address of the process.")
        private HostAndPort address;

        @Override
        protected Duration defaultTimeout() {
            return Duration.ofMinutes(1);
        }

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            long id = db.cluster().addPdMember(address.toString());
            if (output.isJson()) {
                output.json(new AddedMemberJson(new Uint64(id), address.toString()));
            } else {
                output.line("added member " + Long.toUnsignedString(id));
            }
            return ExitCode.OK;
        }
    }

    @Command(
            name = "remove",
            description = "Permanently remove a PD member.",
            footer =
                    "%nRejected unless a majority of the remaining members is up. A removed 'flaredb pd' process exits. A node keeps running its store, and may be promoted again.")
    static final class RemoveMember extends ClientCommand {
        @Parameters(
                paramLabel = "MEMBER",
                converter = Converters.Unsigned64.class,
                description = MEMBER_ID)
        private long member;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            db.cluster().removePdMember(member);
            return output.acknowledge("removed");
        }
    }

    /** Implements {@code flaredb pd transfer-leader}. */
    @Command(name = "transfer-leader", description = "Make a member the leader of PD.")
    public static final class TransferPdLeader extends ClientCommand {
        @Parameters(
                paramLabel = "MEMBER",
                converter = Converters.Unsigned64.class,
                description = MEMBER_ID)
        private long member;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            db.cluster().transferPdLeader(member);
            return output.acknowledge("transferred");
        }
    }

    private static MemberJson json(PdMemberInfo member) {
        return new MemberJson(
                new Uint64(member.id()),
                member.address(),
                member.leader(),
                state(member),
                member.problem().isEmpty() ? null : member.problem(),
                member.version().map(VersionJson::of).orElse(null));
    }

    private static String state(PdMemberInfo member) {
        return member.state().name().toLowerCase(Locale.ROOT);
    }
}
