package io.flaredb.cli.admin;

import com.google.common.base.Strings;
import io.flaredb.cli.command.Converters;
import io.flaredb.cli.command.DenialCheck;
import io.flaredb.cli.command.EndpointProbes;
import io.flaredb.cli.command.EndpointsOption;
import io.flaredb.cli.command.OutputCommand;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.JsonFields;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Table;
import io.flaredb.cli.output.Uint64;
import io.flaredb.net.HostAndPort;
import io.flaredb.proto.meta.Store;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.proto.recovery.PdRecoveryGrpc;
import io.flaredb.proto.recovery.RebuildPdRequest;
import io.flaredb.proto.recovery.RebuildPdResponse;
import io.flaredb.rpc.address.OneShotCall;
import io.grpc.Status;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/**
 * Implements {@code flaredb recover pd}, which rebuilds a lost placement driver from the stores.
 */
@Command(
        name = "pd",
        description = "Rebuild a placement driver (PD) that has permanently lost its majority.",
        footer =
                "%nThe first endpoint that responds becomes the only member of the new PD. It must be a surviving node, or 'flaredb pd --join' with an empty data directory. Every store must be running or be listed as lost. Without --confirm, the command only prints the plan. It can be repeated after an interruption. The default timeout is 2m.")
final class RecoverPdCommand extends OutputCommand {
    private static final Duration DEFAULT_TIMEOUT = Duration.ofMinutes(2);
    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(5);

    record StoreJson(Uint64 id, String address, boolean lost) {}

    @Option(
            names = "--stores",
            split = ",",
            paramLabel = "HOST:PORT",
            converter = Converters.AdvertisedAddress.class,
            description =
                    "Addresses of surviving stores. One is sufficient, unless addresses have changed. Not needed for nodes.")
    private List<HostAndPort> stores = List.of();

    @Option(
            names = "--lost-stores",
            split = ",",
            paramLabel = "STORE",
            description = "The IDs of all stores that are permanently lost. They can never rejoin.")
    private List<Long> lostStores = List.of();

    @Option(
            names = "--above",
            paramLabel = "TIMESTAMP",
            description =
                    "A timestamp that all new timestamps must exceed. Needed only if the old PD was more than an hour ahead of what the stores know.")
    private long above;

    @Option(names = "--confirm", description = "Execute the plan.")
    private boolean confirm;

    @Mixin private EndpointsOption pd;

    @Override
    protected ExitCode run(Output output) {
        RebuildPdResponse plan = rebuild(firstRespondingEndpoint());
        List<StoreJson> all =
                plan.getCheckpoint().getStoresList().stream()
                        .map(StoreStatus::getStore)
                        .map(store -> json(store, plan))
                        .toList();
        JsonFields json =
                new JsonFields()
                        .add("executed", confirm)
                        .addUnsigned("cluster_id", plan.getClusterId())
                        .add("generation", plan.getCheckpoint().getGeneration())
                        .addUnsigned("member_id", plan.getMember().getId())
                        .add("address", plan.getMember().getAddress())
                        .addUnsigned("first_timestamp", plan.getCheckpoint().getTimestampBound())
                        .add("stores", all)
                        .add("regions", plan.getRegions())
                        .add("regions_without_majority", plan.getRegionsWithoutMajority())
                        .add("regions_without_data", plan.getRegionsWithoutData());
        return output.result(json, () -> print(plan, all, output));
    }

    private static StoreJson json(Store store, RebuildPdResponse plan) {
        return new StoreJson(
                new Uint64(store.getId()),
                store.getAddress(),
                plan.getLostStoreIdsList().contains(store.getId()));
    }

    private HostAndPort firstRespondingEndpoint() {
        List<OneShotCall<GetClusterInfoResponse>> probes =
                EndpointProbes.start(pd.endpoints(), options.connection(), PROBE_TIMEOUT);
        List<String> failures = new ArrayList<>();
        for (OneShotCall<GetClusterInfoResponse> probe : probes) {
            if (probe.await() != null) {
                return probe.address();
            }
            failures.add(probe.address() + " (" + probe.describeFailure() + ")");
        }
        DenialCheck.throwIfAllDenied(probes);
        throw new CommandException(
                ExitCode.UNAVAILABLE,
                "no endpoint responds: "
                        + String.join(", ", failures)
                        + "; start a surviving node, or 'flaredb pd --join' with an empty data directory");
    }

    private RebuildPdResponse rebuild(HostAndPort server) {
        RebuildPdRequest request =
                RebuildPdRequest.newBuilder()
                        .addAllStoreAddresses(stores.stream().map(HostAndPort::toString).toList())
                        .addAllLostStoreIds(lostStores)
                        .setAbove(above)
                        .setConfirm(confirm)
                        .build();
        OneShotCall<RebuildPdResponse> call =
                OneShotCall.start(
                        server,
                        options.connection().credentials(),
                        PdRecoveryGrpc.getRebuildPdMethod(),
                        request,
                        options.timeout(DEFAULT_TIMEOUT));
        RebuildPdResponse response = call.await();
        if (response != null) {
            return response;
        }
        DenialCheck.throwIfAllDenied(List.of(call));
        Status.Code code = call.status().getCode();
        String description = String.valueOf(call.status().getDescription());
        if (code == Status.Code.INVALID_ARGUMENT) {
            throw new CommandException(ExitCode.USAGE, description);
        }
        if (code == Status.Code.FAILED_PRECONDITION) {
            throw new CommandException(ExitCode.FAILED, description);
        }
        throw new CommandException(
                confirm ? ExitCode.OUTCOME_UNKNOWN : ExitCode.UNAVAILABLE,
                code == Status.Code.ABORTED
                        ? description
                        : "the request to %s failed: %s; repeat the recovery"
                                .formatted(server, call.describeFailure()));
    }

    private void print(RebuildPdResponse plan, List<StoreJson> all, Output output) {
        output.table(
                new Table<>(all)
                        .column("STORE", StoreJson::id)
                        .column("ADDRESS", store -> Strings.emptyToNull(store.address()))
                        .column("STATE", store -> store.lost() ? "lost" : "reported"));
        output.line("");
        output.line(
                "Cluster %s has %d region%s; %d without a majority, %d key range%s without a replica."
                        .formatted(
                                Long.toUnsignedString(plan.getClusterId()),
                                plan.getRegions(),
                                plan.getRegions() == 1 ? "" : "s",
                                plan.getRegionsWithoutMajority(),
                                plan.getRegionsWithoutData(),
                                plan.getRegionsWithoutData() == 1 ? "" : "s"));
        output.line(
                "New PD: member %d at %s. Its timestamps start at %s."
                        .formatted(
                                plan.getMember().getId(),
                                plan.getMember().getAddress(),
                                Long.toUnsignedString(plan.getCheckpoint().getTimestampBound())));
        String lost = Uint64.join(plan.getLostStoreIdsList());
        if (!confirm) {
            output.line(
                    "Nothing was changed. Add --confirm to fence the old PD and start the new one.");
            if (!lost.isEmpty()) {
                output.line("These stores can then never rejoin: " + lost + ".");
            }
            return;
        }
        output.line("The new PD is running, and the old one is fenced.");
        if (plan.getRegionsWithoutMajority() > 0) {
            output.line(
                    "Next, run: flaredb recover regions --lost-stores "
                            + (lost.isEmpty() ? "STORE,..." : lost));
        }
    }
}
