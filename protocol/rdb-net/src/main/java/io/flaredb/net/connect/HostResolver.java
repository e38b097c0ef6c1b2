package io.flaredb.net.connect;

import io.grpc.Attributes;
import io.grpc.EquivalentAddressGroup;
import io.grpc.ManagedChannelBuilder;
import io.grpc.NameResolver;
import io.grpc.Status;
import io.grpc.SynchronizationContext;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * Resolves the host name of one gRPC channel, and resolves it again after every failure. It
 * replaces gRPC's DNS resolver, which ignores failures for 30 s after a lookup.
 *
 * <p>A failure is a connection that closes or cannot be opened, a server that stops responding, or
 * a rejection by {@link TargetHostCheck}. If a lookup fails or is slow, the channel keeps its last
 * addresses, so that a DNS outage does not break the cluster.
 *
 * <p>Lookups run on gRPC's offload executor, one at a time. Thread-safe: fields that are not
 * volatile belong to the channel's synchronization context.
 */
public final class HostResolver {
    private static final long MIN_LOOKUP_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

    /** How long a reconnecting channel waits for a lookup before it uses its last addresses. */
    private static final long LOOKUP_WAIT_MILLIS = 500;

    /** How long the address of another server is avoided. The right server may move there. */
    private static final long WRONG_ADDRESS_NANOS = TimeUnit.SECONDS.toNanos(2);

    static {
        GrpcRuntime.restoreDefaultLoadBalancer();
    }

    /** Looks up the IP addresses of a host name. It may block. */
    @FunctionalInterface
    public interface Lookup {
        /** Returns at least one address, in order of preference. */
        List<InetAddress> addressesOf(String host) throws UnknownHostException;
    }

    private record WrongAddress(SocketAddress address, String actualHost, long sinceNanos) {}

    private final String host;
    private final int port;
    private final Lookup lookup;
    private final StaleAddressDetector detector;

    private volatile @Nullable Subscription subscription; // null while the channel is idle
    private volatile List<SocketAddress> addresses = List.of(); // of the last successful lookup
    private volatile @Nullable Exception lookupFailure; // of the last lookup
    private volatile boolean lookupInFlight;
    private long nextLookupNanos = System.nanoTime();
    private @Nullable WrongAddress wrongAddress;

    /**
     * Creates a resolver for one channel. The host is a name, or an IP address without brackets.
     */
    public HostResolver(String host, int port) {
        this(host, port, name -> List.of(InetAddress.getAllByName(name)));
    }

    /** Creates a resolver that does not use the JVM's name service and its cache, for tests. */
    public HostResolver(String host, int port, Lookup lookup) {
        this.host = host;
        this.port = port;
        this.lookup = lookup;
        this.detector = new StaleAddressDetector(host, this::refresh, this::avoid);
    }

    /**
     * Installs this resolver in a channel, or gRPC's if the host is an IP address. Call it once.
     */
    @SuppressWarnings("deprecation") // the alternative registers a resolver for the whole JVM
    public <B extends ManagedChannelBuilder<B>> B install(B builder) {
        if (host.contains(":") || host.matches("[0-9.]+")) {
            return builder.nameResolverFactory(GrpcRuntime.defaultResolver());
        }
        return builder.intercept(detector)
                .nameResolverFactory(
                        new NameResolver.Factory() {
                            @Override
                            public NameResolver newNameResolver(
                                    URI target, NameResolver.Args args) {
                                return new Subscription(args);
                            }

                            @Override
                            public String getDefaultScheme() {
                                return "dns";
                            }
                        });
    }

    /** Returns whether the channel cannot connect yet because a lookup has not completed. */
    public boolean isWaitingForLookup() {
        return lookupInFlight && addresses.isEmpty();
    }

    /** Returns whether the last lookup failed. */
    public boolean isHostUnknown() {
        return lookupFailure != null;
    }

    private void refresh() {
        Subscription current = subscription;
        if (current != null) {
            current.context.execute(this::startLookup);
        }
    }

    private void avoid(SocketAddress address, String actualHost) {
        Subscription current = subscription;
        if (current != null) {
            current.context.execute(() -> {
                wrongAddress = new WrongAddress(address, actualHost, System.nanoTime());
                publish();
                startLookup();
            });
        }
    }

    private void startLookup() {
        Subscription current = subscription;
        if (current == null || lookupInFlight) {
            return;
        }
        lookupInFlight = true;
        long startNanos = nextLookupNanos;
        Objects.requireNonNull(current.args.getOffloadExecutor())
                .execute(() -> {
                    LockSupport.parkNanos(startNanos - System.nanoTime());
                    lookUp(current.context);
                });
    }

    private void lookUp(SynchronizationContext context) {
        try {
            addresses =
                    lookup.addressesOf(host).stream()
                            .<SocketAddress>map(ip -> new InetSocketAddress(ip, port))
                            .toList();
            lookupFailure = null;
        } catch (UnknownHostException | RuntimeException e) {
            lookupFailure = e;
        } finally {
            context.execute(() -> {
                lookupInFlight = false;
                nextLookupNanos = System.nanoTime() + MIN_LOOKUP_INTERVAL_NANOS;
                publish();
                detector.onResolved(addresses);
            });
        }
    }

    /** Passes the usable addresses to the channel, or the reason why there are none. */
    private void publish() {
        Subscription current = subscription;
        if (current == null) {
            return;
        }
        List<SocketAddress> usable = new ArrayList<>(addresses);
        Status failure =
                Status.UNAVAILABLE
                        .withDescription("cannot resolve " + host)
                        .withCause(lookupFailure);
        WrongAddress wrong = wrongAddress;
        if (wrong != null && usable.remove(wrong.address())) {
            failure = TargetHostCheck.rejection(wrong.actualHost());
            if (System.nanoTime() - wrong.sinceNanos() >= WRONG_ADDRESS_NANOS) {
                usable.add(wrong.address()); // as the last choice
            }
        }
        if (usable.isEmpty()) {
            current.listener.onError(failure);
        } else {
            current.listener.onAddresses(
                    usable.stream().map(EquivalentAddressGroup::new).toList(), Attributes.EMPTY);
        }
    }

    /** The channel's view of this resolver. gRPC creates a new one after every idle period. */
    private final class Subscription extends NameResolver {
        private final Args args;
        private final SynchronizationContext context;

        @SuppressWarnings("NullAway.Init") // set by start(), before the subscription is visible
        private Listener listener;

        Subscription(Args args) {
            this.args = args;
            this.context = args.getSynchronizationContext();
        }

        @Override
        public String getServiceAuthority() {
            return host + ":" + port;
        }

        @Override
        public void start(Listener2 channel) {
            listener = channel;
            subscription = this;
            startLookup();
            if (!addresses.isEmpty()) {
                context.schedule(
                        HostResolver.this::publish,
                        LOOKUP_WAIT_MILLIS,
                        TimeUnit.MILLISECONDS,
                        args.getScheduledExecutorService());
            }
        }

        @Override
        public void refresh() {
            startLookup();
        }

        @Override
        public void shutdown() {
            if (subscription == this) {
                subscription = null;
            }
        }
    }
}
