package io.flaredb.it.fleet;

import io.flaredb.client.FlareDb;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchListener;
import io.flaredb.net.flow.Timer;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.stream.Stream;

/**
 * Runs clients until it is killed. It prints {@link #READY} when all have a lease and a watch,
 * {@link #NOTIFIED} when all have received an event, and a line for each client that fails.
 */
@SuppressWarnings("SystemOut") // read by the test
final class FleetProgram {
    static final String READY = "ready";
    static final String NOTIFIED = "notified";
    static final String FAILED = "failed: ";

    private FleetProgram() {}

    /** Takes the kind of the clients, their number, the endpoints and the TTL. */
    public static void main(String[] args) throws InterruptedException {
        Fleet.Kind kind = Fleet.Kind.valueOf(args[0]);
        List<FleetMember> members =
                Stream.generate(FleetMember::new).limit(Integer.parseInt(args[1])).toList();
        String endpoints = args[2];
        Duration ttl = Duration.parse(args[3]);

        Timer timer = new Timer("fleet-timer");
        Semaphore starts = new Semaphore(kind.concurrentStarts);
        for (FleetMember member : members) {
            starts.acquire();
            var _ = member.leased.runAfterBoth(member.watching, starts::release);
            var _ = member.failure.thenAccept(reason -> System.out.println(FAILED + reason));
            switch (kind) {
                case GRPC ->
                        new GrpcFleetClient(List.of(endpoints.split(",")), ttl, timer, member)
                                .start();
                case JAVA ->
                        Thread.startVirtualThread(() -> startJavaClient(endpoints, ttl, member));
            }
            if (member == members.getFirst()) {
                member.watching.join(); // loads the classes of the client and the nodes
            }
        }
        starts.acquire(kind.concurrentStarts);
        System.out.println(READY);
        members.forEach(member -> member.notified.join());
        System.out.println(NOTIFIED);
        Thread.currentThread().join();
    }

    private static void startJavaClient(String endpoints, Duration ttl, FleetMember member) {
        try {
            FlareDb db = FlareDb.connect(endpoints);
            db.leases().grant(ttl).onLost(() -> member.failure.complete("the lease is lost"));
            member.leased.complete(null);
            db.watches().watch(FleetMember.KEY, new Listener(member));
            member.watching.complete(null);
        } catch (RuntimeException e) {
            member.failure.complete("the start failed: " + e);
        }
    }

    private record Listener(FleetMember member) implements WatchListener {
        @Override
        public void onEvent(WatchEvent event) {
            if (!(event instanceof WatchEvent.Put) || !member.notified.complete(null)) {
                member.failure.complete("unexpected event: " + event);
            }
        }

        @Override
        public void onError(Throwable error) {
            member.failure.complete("the watch failed: " + error);
        }
    }
}
