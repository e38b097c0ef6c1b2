package io.flaredb.client.internal.administration;

import static java.util.stream.Collectors.joining;

import io.flaredb.client.admin.Advice;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.RegionInfo.Health;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.client.internal.spi.MemberProbe;
import io.flaredb.client.internal.spi.MemberProbe.Result;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Derives the causes of a health check's findings, their risk and the operator's next steps. */
final class HealthAdvisor {
    private static final String OPERATE = "docs/how-to/operate.md#";
    private static final String RECOVER = "docs/how-to/recover.md#";
    private static final String NOTHING_LOST =
            "no acknowledged write is lost while the stopped nodes keep their disks";

    private final List<MemberProbe> members;
    private final List<StoreInfo> stores;
    private final List<RegionInfo> regions;

    /** The stores that do not respond, including replaced ones. */
    private final List<StoreInfo> stopped;

    private final Set<Long> stoppedIds;

    HealthAdvisor(
            List<MemberProbe> members,
            List<StoreInfo> stores,
            List<StoreInfo> stopped,
            List<RegionInfo> regions) {
        this.members = members;
        this.stores = stores;
        this.stopped = stopped;
        this.regions = regions;
        stoppedIds = stopped.stream().map(StoreInfo::id).collect(Collectors.toSet());
    }

    /** Explains why the placement driver has no leader. */
    static Advice withoutPd(List<MemberProbe> members) {
        List<String> up = addressesWith(Result.UP, members);
        String running = "%d of its %d members".formatted(up.size(), members.size());
        String risk =
                "new clients and timestamps fail, and so does every region without a majority; "
                        + NOTHING_LOST;
        int missing = -spare(up.size(), members.size());
        if (missing <= 0 || members.isEmpty()) {
            return new Advice(
                    "the placement driver has no working leader, although %s respond"
                            .formatted(running),
                    "new clients and timestamps fail",
                    List.of(
                            "run 'flaredb health' again, because an election takes a few seconds",
                            "check the load, the disks and the logs of %s, and the network between them"
                                    .formatted(list(up))),
                    OPERATE + "what-happens-when-a-component-fails");
        }
        List<String> silent = addressesWith(Result.SILENT, members);
        List<String> empty = addressesWith(Result.WIPED, members);
        List<String> causes = new ArrayList<>();
        List<String> steps = new ArrayList<>();
        if (!silent.isEmpty()) {
            causes.add(subject(silent) + " not responding");
            steps.add(
                    "start %s with the existing data directory, or repair the network; %s"
                            .formatted(
                                    list(silent),
                                    missing >= silent.size()
                                            ? "this loses nothing"
                                            : missing + " of them restores the majority"));
        }
        if (!empty.isEmpty()) {
            causes.add(subject(empty) + " running without the cluster's data");
            steps.addFirst(
                    "check the --data-dir and the mount of %s, and restart with the existing data directory; a relative path depends on the working directory"
                            .formatted(list(empty)));
        }
        steps.add(
                "only if their disks are lost for good, follow the guide; 'flaredb recover pd --endpoints %s' names the stores to declare lost, and changes nothing; a recovery can lose writes"
                        .formatted(up.isEmpty() ? "SURVIVOR" : up.getFirst()));
        return new Advice(
                "%s, so the placement driver has only %s and no majority"
                        .formatted(list(causes), running),
                risk,
                steps,
                RECOVER + "rebuild-a-lost-pd");
    }

    private static List<String> addressesWith(Result result, List<MemberProbe> members) {
        return members.stream()
                .filter(member -> member.result() == result)
                .map(MemberProbe::address)
                .toList();
    }

    /** Returns the advice for a cluster whose placement driver has a leader. */
    List<Advice> advise() {
        List<Advice> advice = new ArrayList<>();
        List<StoreInfo> down = stopped.stream().filter(each -> !isReplaced(each)).toList();
        if (!down.isEmpty()) {
            advice.add(aboutStopped(down));
        }
        stopped.stream()
                .filter(HealthAdvisor::isReplaced)
                .map(this::aboutReplaced)
                .forEach(advice::add);
        members.stream()
                .filter(member -> !member.isUp())
                .filter(member ->
                        stores.stream()
                                .noneMatch(store -> store.address().equals(member.address())))
                .map(this::aboutSeparateMember)
                .forEach(advice::add);
        List<StoreInfo> full =
                stores.stream()
                        .filter(store -> !stoppedIds.contains(store.id()))
                        .filter(store ->
                                store.stats().filter(stats -> !stats.writable()).isPresent())
                        .toList();
        if (!full.isEmpty()) {
            advice.add(aboutFull(full));
        }
        return advice;
    }

    private Advice aboutStopped(List<StoreInfo> down) {
        String situation = subject(names(down)) + " not responding";
        String start =
                "start %s with the existing data directory, or repair the network"
                        .formatted(list(down.stream().map(HealthAdvisor::whereToStart).toList()));
        List<RegionInfo> lost =
                affected()
                        .filter(region ->
                                region.health() == Health.UNAVAILABLE && spare(region) < 0)
                        .toList();
        if (!lost.isEmpty()) {
            // A store that is declared lost can never return, so this names no other.
            String lostStores =
                    lost.stream()
                            .flatMap(region -> region.peerStoreIds().stream())
                            .filter(stoppedIds::contains)
                            .distinct()
                            .sorted()
                            .map(Long::toUnsignedString)
                            .collect(joining(","));
            return new Advice(
                    situation,
                    "the keys of %s are unavailable for lack of a majority; %s"
                            .formatted(share(lost.size()), NOTHING_LOST),
                    List.of(
                            start,
                            "only for disks that are lost for good, print a plan with 'flaredb recover regions --lost-stores %s'; a recovery can lose writes"
                                    .formatted(lostStores)),
                    RECOVER + "recover-regions-that-have-lost-their-majority");
        }
        return new Advice(
                situation,
                nextFailure(),
                List.of(
                        start
                                + (isFragile()
                                        ? "; until then, do not stop or upgrade another node"
                                        : ""),
                        stepIfLost(down)),
                OPERATE + "replace-a-failed-store");
    }

    /** A stopped store loses its address when another existing store registers with it. */
    private static String whereToStart(StoreInfo store) {
        return store.address().isEmpty()
                ? "store " + id(store) + " at a free address"
                : store.address();
    }

    private String stepIfLost(List<StoreInfo> down) {
        String id = down.size() == 1 ? id(down.getFirst()) : "ID";
        if (affected().findAny().isEmpty()) {
            return "if it will not return, run 'flaredb store remove %s'".formatted(id);
        }
        if (down.stream().anyMatch(store -> store.address().isEmpty())) {
            return "if the disk is lost, add a node, and run 'flaredb store decommission %s'"
                    .formatted(id);
        }
        return "if the disk is lost, start it at the same address with an empty data directory (flaredb node also needs --replace), and run 'flaredb store remove %s' when the replicas have been copied"
                .formatted(id);
    }

    private static boolean isReplaced(StoreInfo store) {
        return store.replacedBy().isPresent();
    }

    private Advice aboutReplaced(StoreInfo store) {
        return new Advice(
                "store %s has stopped, and another store has taken its place".formatted(id(store)),
                nextFailure(),
                List.of(
                        "when 'flaredb region list' no longer shows store %1$s, run 'flaredb store remove %1$s'"
                                .formatted(id(store))),
                OPERATE + "replace-a-failed-store");
    }

    private Advice aboutSeparateMember(MemberProbe member) {
        String id = Long.toUnsignedString(member.id());
        return new Advice(
                "PD member %s at %s is not responding".formatted(id, member.address()),
                nextFailure(),
                List.of(
                        "start %s with the existing data directory, or repair the network"
                                .formatted(member.address()),
                        "if its data is lost, run 'flaredb pd member remove %s', and add a new member"
                                .formatted(id)),
                OPERATE + "manage-pd-members");
    }

    private static Advice aboutFull(List<StoreInfo> full) {
        return new Advice(
                subject(names(full)) + " rejecting writes, because the disk is full or failing",
                "a region rejects puts when a majority of its replicas has no space",
                List.of(
                        "delete keys, enlarge the disk or delete unrelated files, but none in a data directory"),
                OPERATE + "recover-from-a-full-disk");
    }

    private String nextFailure() {
        List<String> stops = new ArrayList<>();
        if (fragileRegions() > 0) {
            stops.add(share(fragileRegions()));
        }
        if (isPdFragile()) {
            stops.add("the placement driver");
        }
        if (!stops.isEmpty()) {
            return "one more failure can stop " + list(stops);
        }
        long reduced = affected().count();
        return reduced == 0
                ? "nothing; no region has lost a replica"
                : "a replica is missing in %s, which can still survive another failure"
                        .formatted(share(reduced));
    }

    private boolean isFragile() {
        return fragileRegions() > 0 || isPdFragile();
    }

    private long fragileRegions() {
        return affected().filter(region -> spare(region) <= 0).count();
    }

    private boolean isPdFragile() {
        long up = members.stream().filter(MemberProbe::isUp).count();
        return up < members.size() && spare(up, members.size()) <= 0;
    }

    private Stream<RegionInfo> affected() {
        return regions.stream()
                .filter(region -> region.peerStoreIds().stream().anyMatch(stoppedIds::contains));
    }

    private int spare(RegionInfo region) {
        List<Long> peers = region.peerStoreIds();
        return spare(peers.stream().filter(id -> !stoppedIds.contains(id)).count(), peers.size());
    }

    /** Returns how many more may fail; negative without a majority. */
    private static int spare(long running, int all) {
        return (int) running - (all / 2 + 1);
    }

    private String share(long count) {
        return "%d of %d region%s".formatted(count, regions.size(), regions.size() == 1 ? "" : "s");
    }

    private static List<String> names(List<StoreInfo> stores) {
        return stores.stream()
                .map(store ->
                        "%s (store %s)"
                                .formatted(
                                        store.address().isEmpty()
                                                ? "without an address"
                                                : store.address(),
                                        id(store)))
                .toList();
    }

    private static String subject(List<String> nodes) {
        return (nodes.size() == 1 ? "node %s is" : "nodes %s are").formatted(list(nodes));
    }

    private static String list(List<String> items) {
        return items.size() < 2
                ? String.join("", items)
                : String.join(", ", items.subList(0, items.size() - 1)) + " and " + items.getLast();
    }

    private static String id(StoreInfo store) {
        return Long.toUnsignedString(store.id());
    }
}
