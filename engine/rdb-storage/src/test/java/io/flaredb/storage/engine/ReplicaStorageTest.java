package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.RaftLog;
import io.flaredb.testfaults.DirectoryCopy;
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class ReplicaStorageTest extends EngineFixture {
    private void applyInMemory(long index, String key, String value) {
        try (StorageBatch batch = engine.replicas().newBatch(REGION)) {
            at(batch, index).put(Bytes.utf8(key), Bytes.utf8(value));
            batch.commit();
        }
    }

    @Test
    void readsUnflushedWrites() {
        applyInMemory(3, "a", "1");
        assertThat(engine.get(Bytes.utf8("a"))).isEqualTo(Bytes.utf8("1"));
        assertThat(engine.appliedIndex(REGION)).isEqualTo(3);
    }

    @Test
    void tracksFlushedIndex() {
        applyInMemory(3, "a", "1");
        assertThat(engine.replicas().flushedIndex(REGION)).isZero();
        engine.replicas().flush();
        assertThat(engine.replicas().flushedIndex(REGION)).isEqualTo(3);
        applyInMemory(4, "a", "2");
        assertThat(engine.replicas().flushedIndex(REGION)).isEqualTo(3);
        engine.replicas().flush(REGION, 3);
        assertThat(engine.replicas().flushedIndex(REGION)).isEqualTo(3);
        engine.replicas().flush(REGION, 4);
        assertThat(engine.replicas().flushedIndex(REGION)).isEqualTo(4);
    }

    @Test
    void skipsFlushCoveredByConcurrentFlush() {
        applyInMemory(3, "a", "1");
        Thread late = new Thread(() -> engine.replicas().flush(REGION, 3));
        engine.replicas().flushLock.lock();
        try {
            late.start();
            await().until(() -> engine.replicas().flushLock.hasQueuedThread(late));
            engine.replicas().flush();
            applyInMemory(4, "a", "2");
        } finally {
            engine.replicas().flushLock.unlock();
        }
        await().until(() -> !late.isAlive());
        assertThat(engine.replicas().flushedIndex(REGION)).isEqualTo(3);
    }

    @Test
    void closePersistsUnflushedWrites() {
        applyInMemory(3, "a", "1");
        reopen();
        assertThat(engine.get(Bytes.utf8("a"))).isEqualTo(Bytes.utf8("1"));
        assertThat(engine.appliedIndex(REGION)).isEqualTo(3);
    }

    @Test
    void allowsConcurrentBatchesForDifferentRegions() {
        RegionId other = new RegionId(8);
        try (StorageBatch one = engine.replicas().newBatch(REGION);
                StorageBatch two = engine.replicas().newBatch(other)) {
            at(one, 1).put(Bytes.utf8("a"), Bytes.utf8("1"));
            at(two, 1).put(Bytes.utf8("b"), Bytes.utf8("2"));
            two.commit();
            one.commit();
        }
        assertThat(engine.appliedIndex(REGION)).isEqualTo(1);
        assertThat(engine.appliedIndex(other)).isEqualTo(1);
    }

    @Test
    void removeRegionResetsAppliedIndex() {
        engine.putRegion(REGION, new byte[] {1});
        applyInMemory(3, "a", "1");
        engine.removeRegion(REGION);
        assertThat(engine.appliedIndex(REGION)).isZero();
    }

    @Test
    @Tag("full")
    void sigkillLosesNoLogEntryAndDataMatchesAppliedIndex() throws Exception {
        engine.close();
        DirectoryCopy.delete(dir);
        StorageEngine.open(dir, SMALL).close();
        long last = 0;
        for (int round = 1; round <= 4; round++) {
            last = killedAfter(round, last + 150L * round);
            checkAfterKill(round, last);
        }
    }

    /** Runs a writer process and kills it after it has acknowledged entry {@code minIndex}. */
    private long killedAfter(int term, long minIndex) throws IOException {
        Process writer = start(ReplicaWriterProcess.class, dir.toString(), Integer.toString(term));
        try (BufferedReader stdout = writer.inputReader()) {
            long last = 0;
            boolean voted = false;
            for (String line = stdout.readLine(); line != null; line = stdout.readLine()) {
                voted |= line.equals("vote " + term);
                if (line.startsWith("entry ")) {
                    last = Long.parseLong(line.substring("entry ".length()));
                }
                if (last >= minIndex) {
                    // Use the handle, because Process.destroyForcibly would close the unread pipe.
                    writer.toHandle().destroyForcibly();
                }
            }
            assertThat(voted).isTrue();
            assertThat(last).isGreaterThanOrEqualTo(minIndex);
            return last;
        } finally {
            writer.destroyForcibly().onExit().join();
        }
    }

    private void checkAfterKill(int term, long acknowledged) {
        engine = StorageEngine.open(dir, SMALL);
        RaftLog log = engine.raftLogs().log(REGION);
        assertThat(log.hardState()).isEqualTo(new HardState(term, "voted"));
        assertThat(log.lastIndex()).isGreaterThanOrEqualTo(acknowledged);
        assertThat(engine.appliedIndex(REGION) % 2).isZero();
        long applied = ReplicaWriterProcess.applied(engine.appliedIndex(REGION));
        Bytes value = applied == 0 ? null : Bytes.utf8(Long.toString(applied));
        assertThat(engine.get(ReplicaWriterProcess.RAW_KEY)).isEqualTo(value);
        assertThat(engine.getVersioned(ReplicaWriterProcess.CAS_KEY))
                .isEqualTo(value == null ? null : new CasValue(applied, value, null));
        assertThat(log.firstIndex()).isLessThanOrEqualTo(applied + 1);
        engine.close();
    }

    private static Process start(Class<?> main, String... args) throws IOException {
        List<String> command =
                new ArrayList<>(
                        List.of(
                                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                                "--enable-native-access=ALL-UNNAMED",
                                "-Xmx256m",
                                "-Dslf4j.internal.verbosity=ERROR",
                                "-cp",
                                System.getProperty("java.class.path"),
                                main.getName()));
        command.addAll(List.of(args));
        return new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT).start();
    }
}
