package io.flaredb.pd.replication;

import static io.flaredb.pd.testing.ThreeMembers.eventually;
import static io.flaredb.pd.testing.ThreeMembers.others;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.pd.PdOptions;
import io.flaredb.pd.testing.ThreeMembers;
import io.flaredb.proto.pd.GetTsoRequest;
import io.flaredb.testlog.TestSeed;
import io.grpc.StatusRuntimeException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Queue;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Requests timestamps from all members at once while the leader suffers one fault after another.
 */
class TimestampOrderTest {
    private static final GetTsoRequest ONE = GetTsoRequest.newBuilder().setCount(1).build();
    private static final int CLIENTS_PER_MEMBER = 2;

    private enum Fault {
        KILL,
        PAUSE,
        PARTITION,
        TRANSFER
    }

    private final AtomicLong highestReturned = new AtomicLong();
    private final Set<Long> returned = ConcurrentHashMap.newKeySet();
    private final Queue<String> violations = new ConcurrentLinkedQueue<>();
    private volatile boolean finished;

    @Test
    void timestampsAreUniqueAndIncreaseInRealTimeOrder(@TempDir Path directory) {
        long seed = TestSeed.get();
        Random random = new Random(seed);
        List<Fault> faults = new ArrayList<>(List.of(Fault.values()));
        Collections.shuffle(faults, random);
        PdOptions options = PdOptions.defaults().withElectionTimeout(Duration.ofMillis(300));

        try (ExecutorService clients = Executors.newVirtualThreadPerTaskExecutor();
                ThreeMembers pd = ThreeMembers.start(directory, options)) {
            try {
                for (int member : ThreeMembers.IDS) {
                    for (int i = 0; i < CLIENTS_PER_MEMBER; i++) {
                        clients.execute(() -> requestTimestamps(pd, member));
                    }
                }
                for (Fault fault : faults) {
                    for (int member : ThreeMembers.IDS) {
                        pd.setClockOffset(member, Duration.ofMinutes(random.nextInt(-60, 60)));
                    }
                    awaitProgress();
                    inject(pd, fault, pd.awaitLeader());
                }
                awaitProgress();
            } finally {
                finished = true;
            }
        }

        assertThat(violations).as("seed %d", seed).isEmpty();
    }

    private void inject(ThreeMembers pd, Fault fault, int leader) {
        switch (fault) {
            case KILL -> {
                pd.isolate(leader);
                pd.kill(leader);
            }
            case PAUSE -> pd.delayMessagesTo(leader);
            case PARTITION -> pd.isolate(leader);
            case TRANSFER -> pd.transferLeadershipTo(others(leader).getFirst());
        }
        if (fault != Fault.TRANSFER) {
            pd.awaitLeaderAmong(others(leader));
        }
        awaitProgress();
        pd.heal();
        if (fault == Fault.KILL) {
            pd.restart(leader);
        }
    }

    private void awaitProgress() {
        int before = returned.size();
        eventually().until(() -> returned.size() > before + 20);
    }

    private void requestTimestamps(ThreeMembers pd, int member) {
        while (!finished) {
            long floor = highestReturned.get();
            try {
                long timestamp = pd.stub(member).getTso(ONE).getFirst();
                if (timestamp <= floor || !returned.add(timestamp)) {
                    violations.add("member %d: %d after %d".formatted(member, timestamp, floor));
                }
                highestReturned.accumulateAndGet(timestamp, Math::max);
            } catch (StatusRuntimeException e) {
                LockSupport.parkNanos(Duration.ofMillis(5).toNanos()); // backoff
            }
        }
    }
}
