package io.flaredb.kv.simulation;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.storage.RegionId;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;

/** Sends idempotent writes, retries them at random, and checks that each applies at most once. */
final class RetryingClient {
    private static final int RETRY_WINDOW = 60;

    private record Request(
            ClientRequestId id, Bytes key, Command command, Consumer<CommandResult> onApplied) {}

    private record Execution(RegionId region, CommandResult result) {}

    private final ReplicatedRegions cluster;
    private final SeededChooser choose;
    private final SimulationTrace trace;
    private final List<Request> requests = new ArrayList<>();
    private final Map<ClientRequestId, Execution> executions = new HashMap<>();
    private long sessionStartMillis;
    private long sequence;

    RetryingClient(ReplicatedRegions cluster, SeededChooser choose, SimulationTrace trace) {
        this.cluster = cluster;
        this.choose = choose;
        this.trace = trace;
    }

    /**
     * Sends a new request to the owner of {@code key}.
     *
     * @param onApplied runs when the request applies, which may be during a later retry or never
     */
    ApplyResult send(Bytes key, Command command, Consumer<CommandResult> onApplied) {
        if (choose.oneIn(15)) {
            sessionStartMillis = cluster.nowMillis();
        }
        sequence++;
        var id =
                new ClientRequestId(
                        1,
                        sessionStartMillis,
                        sequence,
                        Math.max(1, sequence - RETRY_WINDOW / 2),
                        ClientRequestId.NO_OWNER);
        requests.add(new Request(id, key, command, onApplied));
        return deliver(requests.getLast());
    }

    void retry() {
        if (!requests.isEmpty()) {
            deliver(choose.oneOfLast(RETRY_WINDOW, requests));
        }
    }

    void expireSessions() {
        long beforeMillis = Math.max(0, cluster.nowMillis() - choose.below(200));
        cluster.commit(
                choose.oneOf(cluster.regions()), new RaftCommand.ExpireSessions(beforeMillis));
    }

    private ApplyResult deliver(Request request) {
        boolean hasStaleRoute = request.command() instanceof Command.SingleKey && choose.oneIn(10);
        RegionId region =
                hasStaleRoute ? choose.oneOf(cluster.regions()) : cluster.ownerOf(request.key());
        ApplyResult result =
                cluster.commit(
                        region,
                        new RaftCommand.IdempotentWrite(
                                request.id(), cluster.nowMillis(), request.command()));
        assertThat(result).isNotInstanceOf(ApplyResult.Rejected.class);
        if (result instanceof ApplyResult.Completed(DedupResult outcome)) {
            assertThat(region).as("serving region").isEqualTo(cluster.ownerOf(request.key()));
            checkOutcome(request, region, outcome);
        }
        return result;
    }

    private void checkOutcome(Request request, RegionId region, DedupResult outcome) {
        switch (outcome) {
            case DedupResult.Applied(CommandResult result) -> {
                CommandResult retained =
                        result instanceof CommandResult.Conflict conflict
                                ? conflict.withoutValue()
                                : result;
                assertThat(executions.put(request.id(), new Execution(region, retained)))
                        .as("earlier execution of %s", request.id())
                        .isNull();
                request.onApplied().accept(result);
            }
            case DedupResult.Duplicate(CommandResult result) -> {
                Execution first = requireNonNull(executions.get(request.id()), "first execution");
                assertThat(result).as("result of a duplicate").isEqualTo(first.result());
                trace.countIf(
                        !region.equals(first.region()),
                        cluster.regions().contains(first.region())
                                ? RareState.DUPLICATE_AFTER_SPLIT
                                : RareState.DUPLICATE_AFTER_MERGE);
            }
            case DedupResult.Expired(long retainedFromMillis) ->
                    trace.countIf(
                            request.id().sessionStartMillis() < retainedFromMillis,
                            RareState.SESSION_EXPIRED);
            case DedupResult.Fenced() -> throw new AssertionError("an unresolved write is fenced");
        }
    }
}
