package io.flaredb.it.simulation.etcd;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import com.google.protobuf.Descriptors;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.it.simulation.world.SimulatedNetwork;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.ResponseWriter;
import io.grpc.Context;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.ServerCall;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/**
 * A gRPC call from a client to an {@link EtcdPort}. As over TCP, messages arrive once and in order,
 * and a lost packet only delays them. The server is ready when the client has read everything.
 */
final class SimulatedCall<Q, R> {
    /** The status of a call that the client has cancelled, or whose server has crashed. */
    static final Status DISCONNECTED =
            Status.UNAVAILABLE.withDescription("the connection is closed");

    private static final long RETRANSMISSION_NANOS = 200 * MILLISECOND;

    private final SimulatedNetwork network;
    private final SimulatedProcess client;
    private final EtcdPort port;
    private final MethodDescriptor<Q, R> method;
    private final Consumer<R> onResponse;
    private final CompletableFuture<Status> closed = new CompletableFuture<>();
    private final Direction toServer;
    private final Direction toClient;
    private final Server server = new Server();

    /**
     * Starts a call.
     *
     * @param timeoutNanos the deadline that the server sees; 0 for none
     */
    SimulatedCall(
            SimulatedNetwork network,
            SimulatedProcess client,
            EtcdPort port,
            CallerIdentity caller,
            MethodDescriptor<Q, R> method,
            long timeoutNanos,
            Consumer<R> onResponse) {
        this.network = network;
        this.client = client;
        this.port = port;
        this.method = port.find(method).getMethodDescriptor();
        this.onResponse = onResponse;
        this.toServer = new Direction(client, port.process);
        this.toClient = new Direction(port.process, client);
        toServer.send(() -> server.start(caller, timeoutNanos));
        if (timeoutNanos > 0) {
            client.after(timeoutNanos, this::cancel);
        }
        detectCrash();
    }

    private void detectCrash() {
        if (!port.process.isAlive()) {
            closed.complete(DISCONNECTED);
        } else if (!closed.isDone()) {
            client.after(SECOND / 2, this::detectCrash);
        }
    }

    CompletableFuture<Status> closed() {
        return closed;
    }

    void send(Q request) {
        toServer.send(() -> server.receive(() -> server.listener.onMessage(request)));
    }

    void halfClose() {
        toServer.send(() -> {
            server.credit++; // it is not a message
            server.receive(() -> server.listener.onHalfClose());
        });
    }

    void cancel() {
        if (closed.complete(DISCONNECTED)) {
            toServer.send(() -> server.end(true));
        }
    }

    /** Makes the client stop reading for a while. */
    void stall(long nanos) {
        toClient.stalledUntilNanos = client.nanoTime() + nanos;
    }

    private final class Direction {
        private final SimulatedProcess from;
        private final SimulatedProcess to;
        private final Queue<Runnable> unsent = new ArrayDeque<>();
        private long stalledUntilNanos;
        private boolean isSending;

        Direction(SimulatedProcess from, SimulatedProcess to) {
            this.from = from;
            this.to = to;
        }

        void send(Runnable message) {
            if (from.isAlive()) {
                unsent.add(message);
                if (!isSending) {
                    isSending = true;
                    transmit();
                }
            }
        }

        private void transmit() {
            if (from.nanoTime() >= stalledUntilNanos && network.passes(from, to)) {
                to.execute(this::deliver);
            } else if (to.isAlive()) {
                from.after(RETRANSMISSION_NANOS, this::transmit);
            }
        }

        private void deliver() {
            while (!unsent.isEmpty()) {
                unsent.remove().run();
            }
            isSending = false;
        }
    }

    private final class Server extends ServerCall<Q, R> implements ResponseWriter {
        private final Queue<Runnable> inbox = new ArrayDeque<>();
        private ServerCall.Listener<Q> listener = new ServerCall.Listener<>() {};
        private Context context = Context.ROOT.withValue(OF_OTHER_TRANSPORT, this);
        private int credit;
        private int unread;
        private boolean hasEnded;
        private boolean isCancelled;

        void start(CallerIdentity caller, long timeoutNanos) {
            context = caller.attachTo(context);
            if (timeoutNanos > 0) {
                var ticker =
                        new io.grpc.Deadline.Ticker() {
                            @Override
                            public long nanoTime() {
                                return port.process.nanoTime();
                            }
                        };
                context =
                        context.withDeadline(
                                io.grpc.Deadline.after(timeoutNanos, TimeUnit.NANOSECONDS, ticker),
                                port.loop);
            }
            context.run(() ->
                    listener =
                            port.find(method)
                                    .getServerCallHandler()
                                    .startCall(this, new Metadata()));
        }

        void receive(Runnable delivery) {
            inbox.add(delivery);
            port.loop.execute(this::deliverRequested);
        }

        private void deliverRequested() {
            while (credit > 0 && !inbox.isEmpty() && !hasEnded) {
                credit--;
                context.run(inbox.remove());
            }
        }

        void end(boolean byCancellation) {
            if (!hasEnded) {
                hasEnded = true;
                isCancelled = byCancellation;
                context.run(byCancellation ? listener::onCancel : listener::onComplete);
            }
        }

        @Override
        public void request(int messages) {
            credit += messages;
            port.loop.execute(this::deliverRequested);
        }

        @Override
        public void sendHeaders(Metadata headers) {}

        @Override
        public void sendMessage(R response) {
            try (InputStream encoded = method.streamResponse(response)) {
                send(encoded.readAllBytes());
            } catch (StatusRuntimeException reset) {
                close(reset.getStatus(), new Metadata());
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }

        private void send(byte[] encoded) {
            unread++;
            toClient.send(() -> {
                if (!closed.isDone()) {
                    onResponse.accept(method.parseResponse(new ByteArrayInputStream(encoded)));
                    toServer.send(this::onRead);
                }
            });
        }

        private void onRead() {
            if (--unread == 0 && !hasEnded) {
                context.run(listener::onReady);
            }
        }

        @Override
        public boolean isReady() {
            return unread == 0 && !hasEnded;
        }

        @Override
        public void close(Status status, Metadata trailers) {
            toClient.send(() -> closed.complete(status));
            port.loop.execute(() -> end(false));
        }

        @Override
        public boolean isCancelled() {
            return isCancelled;
        }

        @Override
        public MethodDescriptor<Q, R> getMethodDescriptor() {
            return method;
        }

        @Override
        public void write(
                Descriptors.Descriptor type,
                InputStream message,
                int sizeBytes,
                int chunkBytes,
                Consumer<Future<?>> awaitSent)
                throws IOException {
            byte[] encoded = message.readAllBytes();
            client.world().reached("etcd response is read in pages");
            if (encoded.length != sizeBytes) {
                client.world()
                        .fail(
                                "a response of %d bytes was announced with %d"
                                        .formatted(encoded.length, sizeBytes));
            }
            send(encoded);
        }

        @Override
        public void finish(Status status) {
            // A sweep can overtake the pages, and a client then sees a truncated message.
            close(
                    Reply.of(status).equals(Reply.of(EtcdError.COMPACTED)) ? DISCONNECTED : status,
                    new Metadata());
        }
    }
}
