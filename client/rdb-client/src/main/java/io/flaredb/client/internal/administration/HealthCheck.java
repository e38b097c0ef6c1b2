package io.flaredb.client.internal.administration;

import static io.flaredb.client.internal.concurrent.AdminThreads.join;

import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.admin.Advice;
import io.flaredb.client.admin.ClusterHealth;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.RegionInfo.Health;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.client.internal.concurrent.AdminThreads;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.MemberProbe;
import io.flaredb.net.flow.Deadline;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/**
 * One run of {@link io.flaredb.client.admin.Cluster#health}. The placement driver learns of a
 * failure only after a few seconds, so the check also asks each region's leader directly.
 */
final class HealthCheck {
    /** Long enough for an election, so that a leader change is not reported as an outage. */
    private static final long MAX_PROBE_NANOS = TimeUnit.SECONDS.toNanos(5);

    private static final int PROBES_IN_FLIGHT = 64;

    private final Backend backend;
    private final Deadline deadline;

    /** Why each probed region cannot serve writes, by region ID. Empty if it can. */
    private final Map<Long, String> probed = new ConcurrentHashMap<>();

    private final Set<String> leaderWarnings = new ConcurrentSkipListSet<>();

    HealthCheck(Backend backend, Deadline deadline) {
        this.backend = backend;
        this.deadline = deadline;
    }

    ClusterHealth run() {
        join(backend.clusterId(deadline)); // fails if no server responds at all
        var timestamp = backend.timestamps(1, probeDeadline());
        List<MemberProbe> members = backend.probePdMembers(probeDeadline());
        String failure = failureOf(() -> join(timestamp));
        if (!failure.isEmpty()) {
            return withoutPd(members, failure);
        }
        List<RegionInfo> first = backend.regions(deadline);
        probeAll(first);
        // The new list explains the failures of the probes.
        List<RegionInfo> regions = backend.regions(deadline);
        // A split may have created regions meanwhile, which may be electing a leader.
        Set<Long> known = first.stream().map(RegionInfo::id).collect(Collectors.toSet());
        probeAll(regions.stream().filter(region -> !known.contains(region.id())).toList());
        return summarize(members, backend.stores(deadline), regions);
    }

    private static ClusterHealth withoutPd(List<MemberProbe> members, String failure) {
        List<String> problems = new ArrayList<>();
        problems.add(
                "the placement driver has no working leader, so the state of the regions is"
                        + " unknown: "
                        + failure);
        members.forEach(member -> findingOf(member, "node ").ifPresent(problems::add));
        List<Advice> advice =
                members.isEmpty() ? List.of() : List.of(HealthAdvisor.withoutPd(members));
        return new ClusterHealth(false, List.of(), List.of(), problems, List.of(), advice);
    }

    private static Optional<String> findingOf(MemberProbe member, String title) {
        String name = title + member.address();
        return switch (member.result()) {
            case SILENT -> Optional.of(name + " does not respond");
            case WIPED -> Optional.of(name + " is running without the data of its PD member");
            case UP ->
                    Optional.of(member.impairment())
                            .filter(reason -> !reason.isEmpty())
                            .map(reason -> name + " avoids leadership: " + reason);
        };
    }

    private void probeAll(List<RegionInfo> regions) {
        Deadline lastStart = probeDeadline();
        AdminThreads.forEach(regions, PROBES_IN_FLIGHT, region -> probe(region, lastStart));
    }

    private void probe(RegionInfo region, Deadline lastStart) {
        if (!lastStart.isExpired()) {
            Runnable probe =
                    () -> leaderWarnings.addAll(backend.checkWritable(region, lastStart.renewed()));
            probed.put(region.id(), failureOf(probe));
        }
    }

    /** Leaves time for the steps that follow a failed probe. */
    private Deadline probeDeadline() {
        long millis =
                TimeUnit.NANOSECONDS.toMillis(
                        Math.min(MAX_PROBE_NANOS, deadline.remainingNanos() / 5 * 2));
        return Deadline.after(Duration.ofMillis(Math.max(1, millis)));
    }

    /** Returns the message with which a probe fails, or an empty string if it succeeds. */
    private static String failureOf(Runnable probe) {
        try {
            probe.run();
            return "";
        } catch (FlareDbException e) {
            if (isDenial(e)) {
                throw e;
            }
            return e.getMessage();
        }
    }

    /**
     * A denial says nothing about the cluster's health, but a store with a bad certificate does.
     */
    private static boolean isDenial(FlareDbException failure) {
        return failure instanceof AccessDeniedException denied
                && denied.reason() != AccessDeniedException.Reason.TLS_HANDSHAKE;
    }

    private ClusterHealth summarize(
            List<MemberProbe> members, List<StoreInfo> stores, List<RegionInfo> listed) {
        List<String> problems = new ArrayList<>();
        List<String> warnings = new ArrayList<>();
        if (listed.isEmpty()) {
            problems.add(
                    "the cluster has no regions yet: it is waiting for its initial stores; if the PD's data was lost, start an empty PD with --join and run 'flaredb recover pd'");
        }
        for (StoreInfo store : stores) {
            store.stats()
                    .map(StoreInfo.Stats::inconsistencies)
                    .orElse(List.of())
                    .forEach(finding -> warnings.add(nameOf(store) + ": " + finding));
        }
        List<StoreInfo> stopped = stoppedStores(members, stores);
        warnings.addAll(serverWarnings(members, stores, stopped));
        for (StoreInfo store : stores) {
            String impairment = store.stats().map(StoreInfo.Stats::impairment).orElse("");
            if (store.state() == StoreInfo.State.UP && !impairment.isEmpty()) {
                warnings.add(nameOf(store) + " avoids leadership: " + impairment);
            }
        }
        List<RegionInfo> regions = listed.stream().map(this::withProbeResult).toList();
        for (RegionInfo region : regions) {
            String name = "region " + Long.toUnsignedString(region.id());
            if (region.health() == Health.UNAVAILABLE) {
                problems.add(name + " is unavailable: " + region.problem());
            } else if (region.health() == Health.UNDER_REPLICATED) {
                warnings.add(name + " is under-replicated: " + region.problem());
            }
        }
        warnings.addAll(leaderWarnings);
        List<Advice> advice = new HealthAdvisor(members, stores, stopped, regions).advise();
        return new ClusterHealth(true, stores, regions, problems, warnings, advice);
    }

    /** The probe of a node's member finds a failure before the heartbeats of its store do. */
    private static List<StoreInfo> stoppedStores(
            List<MemberProbe> members, List<StoreInfo> stores) {
        Set<String> silent =
                members.stream()
                        .filter(member -> member.result() == MemberProbe.Result.SILENT)
                        .map(MemberProbe::address)
                        .collect(Collectors.toSet());
        boolean hasHeartbeats = hasHeartbeats(stores);
        return stores.stream()
                .filter(store -> store.lifecycle() != StoreInfo.Lifecycle.DECOMMISSIONED)
                .filter(store ->
                        silent.contains(store.address())
                                || (hasHeartbeats && store.state() != StoreInfo.State.UP))
                .toList();
    }

    private static boolean hasHeartbeats(List<StoreInfo> stores) {
        return stores.size() < 2
                || stores.stream().anyMatch(store -> store.state() != StoreInfo.State.DISCONNECTED);
    }

    /** Gives a node one name, that of its store, although its member has another ID. */
    private static List<String> serverWarnings(
            List<MemberProbe> members, List<StoreInfo> stores, List<StoreInfo> stopped) {
        List<String> warnings = new ArrayList<>();
        for (MemberProbe member : members) {
            Optional<StoreInfo> store =
                    stores.stream()
                            .filter(each -> each.address().equals(member.address()))
                            .findAny();
            if (store.filter(stopped::contains).isEmpty()) {
                String title =
                        store.map(each -> "store " + Long.toUnsignedString(each.id()))
                                .orElse("PD member " + Long.toUnsignedString(member.id()));
                findingOf(member, title + " at ").ifPresent(warnings::add);
            }
        }
        if (!hasHeartbeats(stores)) {
            warnings.add(
                    "the PD leader has no recent heartbeat from any store; this is normal for a few seconds after its election");
        }
        for (StoreInfo store : stopped) {
            String state = " is " + store.state().name().toLowerCase(Locale.ROOT);
            warnings.add(
                    nameOf(store)
                            + (store.state() == StoreInfo.State.UP ? " does not respond" : state));
        }
        return warnings;
    }

    private static String nameOf(StoreInfo store) {
        String name = "store " + Long.toUnsignedString(store.id());
        return store.address().isEmpty() ? name : name + " at " + store.address();
    }

    /** A probe is more recent than the placement driver's view, and so overrides it. */
    private RegionInfo withProbeResult(RegionInfo region) {
        String failure = probed.get(region.id());
        if (failure == null || failure.isEmpty() != (region.health() == Health.UNAVAILABLE)) {
            return region;
        }
        return new RegionInfo(
                region.id(),
                region.range(),
                region.epoch(),
                region.peerStoreIds(),
                region.leaderStoreId(),
                region.term(),
                region.approximateSizeBytes(),
                region.approximateKeys(),
                region.appliedIndex(),
                failure.isEmpty() ? Health.UNKNOWN : Health.UNAVAILABLE,
                failure,
                region.rates());
    }
}
