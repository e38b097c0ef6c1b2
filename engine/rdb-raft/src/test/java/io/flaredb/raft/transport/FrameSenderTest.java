package io.flaredb.raft.transport;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.proto.raft.Frame;
import io.flaredb.proto.raft.Frames;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class FrameSenderTest {
    private static final int COUNT = 100;

    @Test
    void releasesCallerThreadUnderContinuousLoad() {
        FeedbackStream stream = new FeedbackStream();
        stream.sender.send(frame(0));

        await().atMost(Duration.ofSeconds(30)).until(() -> stream.sent.size() == COUNT);
        assertThat(stream.sent).isEqualTo(LongStream.range(0, COUNT).boxed().toList());
        assertThat(stream.threads).hasSizeGreaterThan(1);
    }

    private static Frame frame(long number) {
        return Frame.newBuilder().setCall(number).build();
    }

    /** A stream that sends another frame for each message it receives. */
    private static final class FeedbackStream implements StreamObserver<Frames> {
        final FrameSender sender = new FrameSender(this);
        final List<Long> sent = new CopyOnWriteArrayList<>();
        final Set<Thread> threads = ConcurrentHashMap.newKeySet();

        @Override
        public void onNext(Frames message) {
            threads.add(Thread.currentThread());
            message.getFramesList().forEach(frame -> sent.add(frame.getCall()));
            if (sent.size() < COUNT) {
                sender.send(frame(sent.size()));
            }
        }

        @Override
        public void onError(Throwable failure) {}

        @Override
        public void onCompleted() {}
    }
}
