package io.flaredb.raft.transport;

import io.flaredb.proto.raft.Frame;
import io.flaredb.proto.raft.Frames;
import io.flaredb.raft.scheduler.RaftScheduler;
import io.grpc.stub.StreamObserver;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Puts frames on one stream, in the order in which they were handed over, together with whatever
 * else waits at the moment: a heartbeat of each of many groups is one message. No thread of its
 * own: whoever finds nobody sending does it, for the others too; in a turn of many groups, with
 * what all of them have to say.
 *
 * <p>Thread-safe. The queue has no bound here; who asks is held to {@link RaftMessageStream}'s, and
 * each answer was asked for.
 */
final class FrameSender {
    /** Frames above this go in the next message, so that none comes near gRPC's limit. */
    private static final int MAX_MESSAGE_BYTES = 1 << 20;

    /** Then it is another thread's turn: this one may have entries that wait for the disk. */
    private static final int MOST_ROUNDS = 16;

    private final StreamObserver<Frames> stream;
    private final Queue<Frame> waiting = new ConcurrentLinkedQueue<>();
    private final AtomicInteger handedOver = new AtomicInteger();
    private volatile boolean ended;

    FrameSender(StreamObserver<Frames> stream) {
        this.stream = stream;
    }

    /** After the stream has ended this does nothing. */
    void send(Frame frame) {
        waiting.add(frame);
        if (handedOver.getAndIncrement() != 0) {
            return; // whoever is sending takes it along
        }
        if (!RaftScheduler.putOff(this::sendAll)) {
            sendAll();
        }
    }

    private void sendAll() {
        int waitingNow = handedOver.get();
        for (int round = 0; round < MOST_ROUNDS; round++) {
            send(waitingNow);
            waitingNow = handedOver.addAndGet(-waitingNow);
            if (waitingNow == 0) {
                return;
            }
        }
        RaftScheduler.runElsewhere(this::sendAll);
    }

    /** Nothing is sent from now on. */
    void end() {
        ended = true;
    }

    private void send(int frames) {
        for (int left = frames; left > 0; ) {
            Frames.Builder message = Frames.newBuilder();
            for (long bytes = 0; left > 0 && bytes < MAX_MESSAGE_BYTES; left--) {
                Frame next = waiting.remove();
                message.addFrames(next);
                bytes += next.getMessage().size();
            }
            Frames built = message.build();
            if (!ended) {
                try {
                    stream.onNext(built);
                } catch (IllegalStateException | Error e) {
                    // Closed under our hands, or without memory for this: its observer is told. The
                    // library counts on either an exception or an answer, never both.
                    ended = true;
                }
            }
        }
    }
}
