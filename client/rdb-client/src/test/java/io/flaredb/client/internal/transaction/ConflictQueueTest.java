package io.flaredb.client.internal.transaction;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.CommitRequest;
import java.time.Duration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class ConflictQueueTest {
    private final Timer timer = new Timer("test");
    private final Deadline never = Deadline.after(Duration.ofHours(1));

    @AfterEach
    void stop() {
        timer.close();
    }

    private static CommitRequest swap(String key) {
        var request = CommitRequest.newBuilder();
        request.addOperationsBuilder()
                .setKey(ByteString.copyFromUtf8(key))
                .setSwap(ByteString.EMPTY);
        return request.build();
    }

    private ConflictQueue.Ticket rerunning(ConflictQueue queue) {
        var ticket = queue.newTicket();
        assertThat(ticket.mayCommit(swap("a"))).isTrue();
        assertThat(ticket.awaitRun(never)).isDone();
        return ticket;
    }

    @Test
    void newTransactionWaitsForARerunOnTheSameKeyOnly() {
        ConflictQueue queue = new ConflictQueue(timer, Duration.ofHours(1));
        var first = rerunning(queue);
        var second = queue.newTicket();
        assertThat(queue.newTicket().mayCommit(swap("b"))).isTrue();
        assertThat(second.mayCommit(swap("a"))).isFalse();
        var granted = second.awaitRun(never);
        assertThat(granted).isNotDone();

        first.release();
        granted.join();

        assertThat(second.mayCommit(swap("a"))).isTrue();
        second.release();
        assertThat(queue.newTicket().mayCommit(swap("a"))).isTrue();
    }

    @Test
    void stalledBodyDoesNotBlockTheOthers() {
        ConflictQueue queue = new ConflictQueue(timer, Duration.ofMillis(20));
        rerunning(queue);
        var second = queue.newTicket();
        second.mayCommit(swap("a"));
        assertThat(second.awaitRun(never)).succeedsWithin(Duration.ofMinutes(1));
    }
}
