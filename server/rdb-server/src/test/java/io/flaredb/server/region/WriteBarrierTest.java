package io.flaredb.server.region;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class WriteBarrierTest {
    private static final Command PUT = new Command.RawPut(Bytes.utf8("k"), Bytes.EMPTY);

    private final WriteBarrier barrier = new WriteBarrier();
    private final List<String> log = new ArrayList<>();

    private void submit(String name, Command command) {
        barrier.enter(new RaftCommand.Write(command)).thenRun(() -> log.add(name));
    }

    private WriteBarrier.Hold pause() {
        WriteBarrier.Hold hold = barrier.newHold();
        hold.pauseWrites();
        return hold;
    }

    @Test
    void etcdLeaseRenewalOvertakesPausedWrites() {
        WriteBarrier.Hold hold = pause();
        submit("put", PUT);
        submit(
                "renewal",
                new Command.Extension(
                        Namespace.of("etcd", "default"),
                        Command.Extension.Kind.RENEWAL,
                        true,
                        Bytes.EMPTY));
        hold.end();
        assertThat(log).containsExactly("renewal", "put");
    }

    @Test
    void readsWaitOnlyForTheWritesThatWereInFlightAtThePause() {
        Runnable endSlowWrite = barrier.enter(new RaftCommand.Write(PUT)).join();
        var _ = pause();
        submit("queued", PUT);
        CompletableFuture<?> read = barrier.readGate();
        assertThat(read).isNotDone();

        endSlowWrite.run();

        assertThat(read).isCompleted();
        assertThat(barrier.readGate()).isNull();
    }

    @Test
    void nextWriteFollowsTheCutsOfAllHolds() {
        pause().resumeAfter(() -> log.add("first cut"));
        WriteBarrier.Hold second = pause();
        assertThat(log).isEmpty();

        submit("put", PUT);
        second.resumeAfter(() -> log.add("second cut"));

        assertThat(log).containsExactly("first cut", "second cut", "put");
    }
}
