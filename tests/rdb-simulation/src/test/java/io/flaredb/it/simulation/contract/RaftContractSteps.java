package io.flaredb.it.simulation.contract;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.GroupListener;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.raft.group.RaftGroup.Consistency;
import io.flaredb.storage.raftlog.RaftLog;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;

/** The steps from which {@link RaftContract} builds its tests. */
abstract class RaftContractSteps {
    static final long NO_LIMIT = Long.MAX_VALUE;

    @SuppressWarnings("NullAway.Init")
    RaftDriver driver;

    private final Map<Long, RaftGroup<Long>> groups = new HashMap<>();
    private final Map<Long, RecordingMachine> machines = new HashMap<>();

    abstract RaftDriver newDriver(Path directory);

    @BeforeEach
    void openDriver(@TempDir Path directory) {
        driver = newDriver(directory);
    }

    @AfterEach
    void closeDriver() {
        driver.close();
    }

    static RaftPeer peer(long store) {
        return new RaftPeer(store, store);
    }

    static RaftConfiguration members(long... stores) {
        return new RaftConfiguration(
                LongStream.of(stores).mapToObj(RaftContractSteps::peer).toList());
    }

    static GroupState leading(long store, long term) {
        return new GroupState(GroupState.Role.LEADER, peer(store), term);
    }

    static GroupState following(long leader, long term) {
        return new GroupState(GroupState.Role.FOLLOWER, peer(leader), term);
    }

    static GroupState leaderless(long term) {
        return new GroupState(GroupState.Role.FOLLOWER, null, term);
    }

    RaftGroup<Long> group(long store) {
        return Objects.requireNonNull(groups.get(store));
    }

    RecordingMachine machine(long store) {
        return Objects.requireNonNull(machines.get(store));
    }

    RaftLog log(long store) {
        return driver.engine(store).raftLogs().log(RaftDriver.REGION);
    }

    long storedTerm(long store) {
        return log(store).hardState().term();
    }

    void start(long store, RaftConfiguration initial) {
        machines.put(store, new RecordingMachine(driver.engine(store)));
        groups.put(store, driver.start(store, initial, machine(store)));
    }

    /**
     * Starts a group that replica 1 leads, and waits until every replica has stored and applied one
     * write.
     *
     * @return the term
     */
    long startGroup(int size) {
        long[] stores = LongStream.rangeClosed(1, size).toArray();
        LongStream.of(stores).forEach(store -> start(store, members(stores)));
        elect(1);
        long index = write(1, "first");
        driver.await(() ->
                LongStream.of(stores)
                        .allMatch(store ->
                                machine(store).has("first") && log(store).lastIndex() == index));
        return storedTerm(1);
    }

    /** Lets a replica campaign until it wins. A pause can end a leadership that has just begun. */
    void campaign(long store) {
        do {
            driver.setTimeoutsEnabled(store, true);
            driver.await(group(store)::isElected);
            driver.setTimeoutsEnabled(store, false);
        } while (!group(store).isElected());
    }

    void elect(long store) {
        campaign(store);
        awaitLeader(store);
    }

    void awaitLeader(long store) {
        driver.await(() -> group(store).state().equals(leading(store, storedTerm(store))));
    }

    /** Waits until a replica other than 1 leads, and returns it. */
    RaftGroup<Long> awaitSuccessor() {
        driver.await(() -> group(2).isElected() || group(3).isElected());
        long store = group(2).isElected() ? 2 : 3;
        awaitLeader(store);
        return group(store);
    }

    CompletableFuture<Long> propose(long store, String key) {
        return group(store).propose(key.getBytes(UTF_8));
    }

    /** Returns the index of the write. */
    long write(long store, String key) {
        return complete(propose(store, key));
    }

    /** Proposes an entry, and waits only until the leader has stored it. */
    CompletableFuture<Long> append(long store, String key) {
        long index = log(store).lastIndex() + 1;
        CompletableFuture<Long> outcome = propose(store, key);
        driver.await(() -> log(store).lastIndex() == index);
        return outcome;
    }

    /** Returns the read index. Retries, because a read times out on a slow machine. */
    long read(long store, Consistency consistency) {
        for (int attempt = 1; ; attempt++) {
            CompletableFuture<Long> read = group(store).readIndex(consistency);
            driver.await(read::isDone);
            if (attempt == 100
                    || !read.isCompletedExceptionally()
                    || !(read.exceptionNow() instanceof GroupBusyException)) {
                return read.join();
            }
        }
    }

    /** Drops all entries from the leader's log. That takes two snapshots. */
    void compactLog() {
        long index =
                read(1, Consistency.READ_INDEX); // waits until the last write counts as applied
        complete(group(1).snapshot());
        complete(group(1).snapshot());
        driver.await(() -> log(1).firstIndex() > index);
    }

    <T> T complete(CompletableFuture<T> future) {
        driver.await(future::isDone);
        return future.join();
    }

    void assertFails(CompletableFuture<?> future, Class<? extends RaftFailure> type) {
        driver.await(future::isDone);
        assertThat(future).isCompletedExceptionally();
        assertThat(future.exceptionNow()).isExactlyInstanceOf(type);
    }

    /** Records what a replica's listener receives from now on, starting with the current state. */
    List<Object> listen(long store) {
        List<Object> events = new CopyOnWriteArrayList<>();
        group(store)
                .addListener(
                        new GroupListener() {
                            @Override
                            public void stateChanged(GroupState state) {
                                events.add(state);
                            }

                            @Override
                            public void membersChanged(RaftConfiguration members) {
                                events.add(members);
                            }
                        });
        return events;
    }

    void assertEvents(List<Object> events, Object... expected) {
        driver.await(() -> events.size() >= expected.length);
        assertThat(events).containsExactly(expected);
    }
}
