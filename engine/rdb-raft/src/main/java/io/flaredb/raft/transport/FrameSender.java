package io.flaredb.raft.transport;

import io.flaredb.proto.raft.Frame;
import io.flaredb.proto.raft.Frames;
import io.flaredb.raft.scheduler.RaftScheduler;
import io.grpc.stub.StreamObserver;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Writes frames to one stream in order, coalescing pending frames into one gRPC message. For
 * example, the heartbeats of many groups are sent as a single message.
 *
 * <p>The sender has no thread of its own. The first caller that finds it idle sends the frames of
 * all callers. Within a scheduling batch, that caller defers sending until the batch's groups have
 * run.
 *
 * <p>Thread-safe. The queue is bounded indirectly: {@link RaftMessageStream} limits the requests in
 * flight, and each response corresponds to one request.
 */
final class FrameSender {
    /** The size at which a new message is started, to stay well below gRPC's limit. */
    static final int MAX_MESSAGE_BYTES = 1 << 20;

    /** Keeps a message of many small frames within the receiver's limit on fields. */
    private static final int MAX_FRAMES_PER_MESSAGE = 4_096;

    /**
     * After this many rounds another thread takes over, because the caller may have log writes
     * pending.
     */
    private static final int MAX_ROUNDS = 16;

    private final StreamObserver<Frames> stream;
    private final Queue<Frame> pending = new ConcurrentLinkedQueue<>();
    private final AtomicInteger pendingCount = new AtomicInteger();
    private volatile boolean ended;

    FrameSender(StreamObserver<Frames> stream) {
        this.stream = stream;
    }

    /** Sends a frame, or discards it if the stream has ended. */
    void send(Frame frame) {
        if (enqueue(frame)) {
            flush();
        }
    }

    /**
     * Queues a frame without sending it, so that the caller may hold a lock.
     *
     * @return true if the caller must call {@link #flush}; false if another thread sends the frame
     */
    boolean enqueue(Frame frame) {
        pending.add(frame);
        return pendingCount.getAndIncrement() == 0;
    }

    /** Sends the queued frames. Call it exactly once after {@link #enqueue} has returned true. */
    void flush() {
        if (!RaftScheduler.defer(this::sendAll)) {
            sendAll();
        }
    }

    private void sendAll() {
        int count = pendingCount.get();
        for (int round = 0; round < MAX_ROUNDS; round++) {
            send(count);
            count = pendingCount.addAndGet(-count);
            if (count == 0) {
                return;
            }
        }
        RaftScheduler.runOnAnyWorker(this::sendAll);
    }

    /** Discards all further frames. */
    void end() {
        ended = true;
    }

    boolean hasEnded() {
        return ended;
    }

    private void send(int frames) {
        for (int remaining = frames; remaining > 0; ) {
            Frames.Builder message = Frames.newBuilder();
            for (long bytes = 0;
                    remaining > 0
                            && bytes < MAX_MESSAGE_BYTES
                            && message.getFramesCount() < MAX_FRAMES_PER_MESSAGE;
                    remaining--) {
                Frame next = pending.remove();
                message.addFrames(next);
                bytes += next.getMessage().size();
            }
            Frames built = message.build();
            if (!ended) {
                try {
                    stream.onNext(built);
                } catch (IllegalStateException | Error e) {
                    // The stream was closed concurrently, or memory ran out. Its observer reports
                    // the failure. Do not rethrow: JRaft expects either an exception or a callback,
                    // never both.
                    ended = true;
                }
            }
        }
    }
}
