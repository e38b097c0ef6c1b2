package io.flaredb.server.admission;

import io.flaredb.net.connect.UserAgents;
import io.flaredb.net.flow.CongestionWindow;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.FlareLockGrpc;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.rpc.EventLoops;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.InboundCall;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.rpc.monitor.RpcMetrics;
import io.flaredb.rpc.monitor.ServerCondition;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.traffic.RequestErrors;
import io.grpc.BindableService;
import io.grpc.Context;
import io.grpc.Contexts;
import io.grpc.Deadline;
import io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import io.grpc.Grpc;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.ServerInterceptors;
import io.grpc.Status;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Makes the requests of clients wait at a store's ports while the cluster is busy. Thread-safe.
 *
 * <p>Each method has its own {@link AdmissionQueue}, so a flood of puts delays no lease renewal.
 * Large requests have separate queues too, and so do each user's renewals and lock confirmations. A
 * request of another store does not wait: it has been admitted there, and two stores could
 * otherwise wait for each other. With TLS, nothing that a caller merely claims selects a queue.
 */
public final class AdmissionControl implements AutoCloseable {
    /** About 120 small requests. */
    private static final long MIN_BYTES = 256 << 10;

    private static final long RESERVE_BYTES = 64 << 10;
    private static final long QUANTUM_BYTES = 16 << 10;
    private static final long MIN_LARGE_BYTES = 4 << 20;

    /**
     * About 2,000 requests for leases and locks. They must keep their rate when other work delays
     * them for seconds.
     */
    private static final long MIN_URGENT_BYTES = 4 << 20;

    private static final Executor SWEEPER =
            CompletableFuture.delayedExecutor(50, TimeUnit.MILLISECONDS, Runnable::run);
    private static final Context.Key<AdmissionQueue.Ticket> TICKET =
            Context.key("admission-ticket");
    private static final Context.Key<Entrance> ENTRANCE = Context.key("admission-entrance");

    /**
     * A client's timer starts earlier than the server's, so its cancellation precedes the deadline.
     */
    private static final long TIMEOUT_MARGIN_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    private static final Map<String, KvMethod<?, ?>> KV_METHODS =
            KvMethod.values().stream()
                    .collect(
                            Collectors.toUnmodifiableMap(
                                    method -> method.descriptor().getFullMethodName(),
                                    method -> method));

    /**
     * The methods that keep leases and locks. They carry no values, so bulk work cannot use them.
     */
    private static final Set<String> URGENT =
            Set.of(
                    KvMethod.LEASE_KEEP_ALIVE.descriptor().getFullMethodName(),
                    KvMethod.CAS_GET_VERSION.descriptor().getFullMethodName(),
                    FlareLockGrpc.getRenewMethod().getFullMethodName());

    /**
     * @param user empty unless the method is urgent. Only administrators create users, which bounds
     *     the queues.
     */
    private record QueueKey(MethodDescriptor<?, ?> method, String user, boolean isLarge) {}

    private final Map<QueueKey, AdmissionQueue> queues = new ConcurrentHashMap<>();
    private final AtomicInteger heldCalls = new AtomicInteger();
    private final EventLoops loops;
    private final boolean authenticates;
    private final LongSupplier nanoClock;
    private final MetricGroup metrics;
    private final ServerCondition condition;

    private final RequestErrors errors;

    /**
     * Creates the admission control of a store.
     *
     * @param errors receives the outcomes of the requests that pass through it
     */
    public AdmissionControl(EventLoops loops, ServerEnvironment environment, RequestErrors errors) {
        this.errors = errors;
        this.loops = loops;
        this.authenticates = environment.accessControl().isEnabled();
        this.condition = environment.condition();
        this.nanoClock = environment.clock().monotonicClock();
        this.metrics = environment.newMetricGroup();

        metrics.gauge(
                "flaredb.admission.queued",
                "Calls and stream messages that wait for admission",
                this::waitingCount);
    }

    int waitingCount() {
        return heldCalls.get()
                + queues.values().stream().mapToInt(AdmissionQueue::waitingCount).sum();
    }

    /**
     * Makes the unary calls of a service wait before their request is decoded. The handler of a
     * stream must use its {@link #entrance} itself.
     *
     * @param rejection the status of a call that has waited too long
     */
    public BindableService guard(BindableService service, Status rejection) {

        ServerInterceptor interceptor =
                new ServerInterceptor() {
                    @Override
                    public <Q, R> ServerCall.Listener<Q> interceptCall(
                            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
                        if (isFromStore(headers)) {
                            return next.startCall(call, headers);
                        }
                        Entrance entrance = new Entrance(call);
                        return call.getMethodDescriptor().getType()
                                        == MethodDescriptor.MethodType.UNARY
                                ? new GuardedCall<>(
                                                call,
                                                entrance,
                                                new UnaryQueue(entrance.smallRequests, rejection))
                                        .start(next, headers)
                                : Contexts.interceptCall(
                                        Context.current().withValue(ENTRANCE, entrance),
                                        call,
                                        headers,
                                        next);
                    }
                };
        return () -> ServerInterceptors.intercept(service, interceptor);
    }

    /** A node's certificate may also serve a tool, whose requests no store has admitted. */
    private boolean isFromStore(Metadata headers) {
        return UserAgents.of(headers).startsWith(UserAgents.STORE)
                && (!authenticates || CallerIdentity.current().kind() == CallerIdentity.Kind.NODE);
    }

    private static boolean isUrgent(MethodDescriptor<?, ?> method) {
        return URGENT.contains(method.getFullMethodName());
    }

    /** Returns the entrance of the current stream, or null if its messages need no admission. */
    public static @Nullable Entrance entrance() {
        return ENTRANCE.get();
    }

    /**
     * Returns the action that frees the capacity of the current unary call before it waits for
     * another client.
     */
    public static Runnable earlyRelease() {
        AdmissionQueue.Ticket ticket = TICKET.get();
        return ticket == null ? () -> {} : ticket::cancel;
    }

    /** Returns whether the current unary call would delay others if it waited for a long time. */
    public static boolean isQueueBlocked() {
        AdmissionQueue.Ticket ticket = TICKET.get();
        return ticket != null && ticket.isQueueBlocked();
    }

    @Override
    public void close() {
        metrics.close();
    }

    private AdmissionQueue newQueue(QueueKey key) {
        boolean isUrgent = isUrgent(key.method());
        // The admitted requests must fit into the budgets behind the queue.
        long maxBytes = HeapBudget.FORWARDED_REQUESTS.bytes() / 4;
        return new AdmissionQueue(
                new AdmissionQueue.Limits(
                        key.isLarge() ? MIN_LARGE_BYTES : isUrgent ? MIN_URGENT_BYTES : MIN_BYTES,
                        maxBytes,
                        RESERVE_BYTES,
                        QUANTUM_BYTES),
                nanoClock,
                isUrgent ? () -> 0 : condition::lagMillis,
                SWEEPER);
    }

    /** Selects the queue for each message of one call. Confined to the call's event loop. */
    public final class Entrance {
        private final ServerCall<?, ?> call;
        private final String user;
        private final AdmissionQueue smallRequests;
        private final InboundCall inbound = InboundCall.current();
        private final Executor loop = loops.current();

        private Entrance(ServerCall<?, ?> call) {
            this.call = call;
            this.user =
                    isUrgent(call.getMethodDescriptor()) ? CallerIdentity.current().userName() : "";
            this.smallRequests = queue(false);
        }

        private AdmissionQueue queue(boolean isLarge) {
            return queues.computeIfAbsent(
                    new QueueKey(call.getMethodDescriptor(), user, isLarge),
                    AdmissionControl.this::newQueue);
        }

        /**
         * Returns a ticket for the call's latest message.
         *
         * @param waiter runs on the event loop
         * @see AdmissionQueue#newTicket
         */
        public AdmissionQueue.Ticket newTicket(
                int requests, long timeoutNanos, AdmissionQueue.Waiter waiter) {
            long bytes = inbound.messageBytes();
            boolean isLarge = bytes >= (requests == 1 ? CongestionWindow.LARGE_BYTES : MIN_BYTES);
            return (isLarge ? queue(true) : smallRequests)
                    .newTicket(
                            Objects.requireNonNullElse(
                                    call.getAttributes().get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR),
                                    this),
                            requests,
                            bytes,
                            timeoutNanos,
                            // A stopped loop has closed the connection.
                            isAdmitted ->
                                    Futures.tryExecute(loop, () -> waiter.onDecision(isAdmitted)));
        }

        public InboundCall inbound() {
            return inbound;
        }

        public long nanoTime() {
            return nanoClock.getAsLong();
        }

        public RequestErrors errors() {
            return errors;
        }
    }

    private final class UnaryQueue implements InboundCall.MethodQueue {
        private final AdmissionQueue queue;
        private final Status rejection;

        UnaryQueue(AdmissionQueue queue, Status rejection) {
            this.queue = queue;
            this.rejection = rejection;
        }

        @Override
        public boolean hasWaitingCalls() {
            return queue.isCongested();
        }

        @Override
        public void addWaiting(int calls) {
            heldCalls.addAndGet(calls);
        }

        @Override
        public Status reject() {
            errors.reject(RejectionReason.ADMISSION_QUEUE);
            return rejection;
        }
    }

    /** Withholds the handler's demand for the request until the call is admitted. */
    private static final class GuardedCall<Q, R> extends SimpleForwardingServerCall<Q, R> {
        private final Entrance entrance;
        private final InboundCall.MethodQueue methodQueue;
        private final @Nullable Deadline deadline = Context.current().getDeadline();
        private volatile AdmissionQueue.@Nullable Ticket ticket;
        private volatile boolean hasEnded;
        private int demand;

        GuardedCall(ServerCall<Q, R> call, Entrance entrance, InboundCall.MethodQueue methodQueue) {
            super(call);
            this.entrance = entrance;
            this.methodQueue = methodQueue;
        }

        Listener<Q> start(ServerCallHandler<Q, R> handler, Metadata headers) {
            Listener<Q> listener = handler.startCall(this, headers);
            entrance.inbound.awaitRequest(
                    InboundCall.maxWaitNanos(remainingNanos()), methodQueue, this::enqueue);
            return new SimpleForwardingServerCallListener<>(listener) {
                @Override
                public void onHalfClose() {
                    Context.current().withValue(TICKET, ticket).run(listener::onHalfClose);
                }

                @Override
                public void onCancel() {
                    // A memory limit that ends a call sets its actual status, and counts it.
                    if (!hasEnded
                            && RpcMetrics.actualStatus() == null
                            && remainingNanos() < TIMEOUT_MARGIN_NANOS
                            && !waitsForLock()) {
                        entrance.errors().record(Status.DEADLINE_EXCEEDED);
                    }
                    end(false);
                    super.onCancel();
                }

                @Override
                public void onComplete() {
                    end(false);
                    super.onComplete();
                }
            };
        }

        private boolean waitsForLock() {
            return getMethodDescriptor()
                    .getFullMethodName()
                    .equals(FlareLockGrpc.getAcquireMethod().getFullMethodName());
        }

        private long remainingNanos() {
            return deadline == null ? Long.MAX_VALUE : deadline.timeRemaining(TimeUnit.NANOSECONDS);
        }

        private void enqueue() {
            if (hasEnded) {
                return;
            }
            AdmissionQueue.Ticket created =
                    entrance.newTicket(1, remainingNanos(), this::onDecision);
            ticket = created;
            if (created.tryStart()) {
                super.request(demand);
            } else {
                entrance.inbound.suspend();
            }
        }

        private void onDecision(boolean isAdmitted) {
            if (hasEnded) {
                return;
            }
            if (!isAdmitted) {
                end(false);
                Status rejection = methodQueue.reject(); // also counts it
                super.close(rejection, InboundCall.retryPushback(rejection));
            } else if (entrance.inbound.tryResume()) {
                super.request(demand);
            }
        }

        /** A unary handler calls this only while it starts. */
        @Override
        public void request(int messages) {
            demand += messages;
        }

        @Override
        public void sendMessage(R response) {
            KvMethod<?, ?> method = KV_METHODS.get(getMethodDescriptor().getFullMethodName());
            if (method != null) {
                @SuppressWarnings("unchecked") // this call has the method's descriptor
                var typed = (KvMethod<Q, R>) method;
                entrance.errors().record(typed, response);
            }
            super.sendMessage(response);
        }

        @Override
        public void close(Status status, Metadata trailers) {
            if (!hasEnded) {
                entrance.errors().record(status);
            }
            end(status.isOk());
            super.close(status, trailers);
        }

        private void end(boolean wasServed) {
            AdmissionQueue.Ticket held = hasEnded ? null : ticket;
            hasEnded = true;
            if (held != null && wasServed) {
                held.complete(1);
            } else if (held != null) {
                held.cancel();
            }
        }
    }
}
