package io.flaredb.rpc;

import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.connection.ConnectionLimits;
import io.flaredb.rpc.monitor.ClusterClock;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.rpc.monitor.ReadinessRegistry;
import io.flaredb.rpc.monitor.ServerCondition;
import io.flaredb.rpc.monitor.StatusRegistry;
import io.flaredb.rpc.monitor.TimeBounds;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.rpc.time.TimeSource;
import io.grpc.ChannelCredentials;
import io.grpc.InsecureChannelCredentials;
import io.grpc.InsecureServerCredentials;
import io.grpc.ServerCredentials;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.composite.CompositeMeterRegistry;
import io.micrometer.core.instrument.config.MeterFilter;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The clock, metrics registry, credentials and connection limits that a store or PD gets from the
 * program that starts it. Start from {@link #DEFAULT}; each {@code with} method returns a modified
 * copy.
 *
 * @param clock the source of time
 * @param meterRegistry receives the server's metrics
 * @param serverCredentials secure the port that the server listens on
 * @param channelCredentials secure the server's connections to the PD and to other stores
 * @param connectionLimits bound the connections that the server accepts
 * @param accessControl authenticates and authorizes callers; it is enabled if the port has TLS
 * @param readiness receives the server's readiness check
 * @param statuses receives the source of the server's status
 * @param condition whether the server is reachable and has the right time
 * @param scheduler the source of threads, timers and randomness
 */
public record ServerEnvironment(
        TimeSource clock,
        MeterRegistry meterRegistry,
        ServerCredentials serverCredentials,
        ChannelCredentials channelCredentials,
        ConnectionLimits connectionLimits,
        AccessControl accessControl,
        ReadinessRegistry readiness,
        StatusRegistry statuses,
        ServerCondition condition,
        TaskScheduler scheduler) {
    /** A registry that turns metrics off. Hot paths compare with it and skip their timing. */
    public static final MeterRegistry NO_METRICS = new CompositeMeterRegistry();

    static { // it is shared, so it must not retain the components of closed servers
        NO_METRICS.config().meterFilter(MeterFilter.deny());
    }

    /** The system clock, no metrics and plaintext connections. */
    public static final ServerEnvironment DEFAULT =
            new ServerEnvironment(
                    TimeSource.SYSTEM,
                    NO_METRICS,
                    InsecureServerCredentials.create(),
                    InsecureChannelCredentials.create(),
                    ConnectionLimits.DEFAULT,
                    AccessControl.DISABLED,
                    ReadinessRegistry.NONE,
                    StatusRegistry.NONE,
                    ServerCondition.UNMONITORED,
                    TaskScheduler.SYSTEM);

    /** Enables access control if the port has TLS, so that TLS alone never exposes the data. */
    public ServerEnvironment {
        if (!(serverCredentials instanceof InsecureServerCredentials)
                && !accessControl.isEnabled()) {
            accessControl = AccessControl.enabled(Set.of(), clock::currentTimeMillis);
        }
    }

    public ServerEnvironment withClock(TimeSource value) {
        return withTime(value, scheduler);
    }

    public ServerEnvironment withTime(TimeSource newClock, TaskScheduler newScheduler) {
        return new ServerEnvironment(
                newClock,
                meterRegistry,
                serverCredentials,
                channelCredentials,
                connectionLimits,
                accessControl,
                readiness,
                statuses,
                condition,
                newScheduler);
    }

    public ServerEnvironment withMeterRegistry(MeterRegistry value) {
        return new ServerEnvironment(
                clock,
                value,
                serverCredentials,
                channelCredentials,
                connectionLimits,
                accessControl,
                readiness,
                statuses,
                condition,
                scheduler);
    }

    public ServerEnvironment withCredentials(ServerCredentials server, ChannelCredentials channel) {
        return withPort(server, channel, connectionLimits, accessControl);
    }

    public ServerEnvironment withConnectionLimits(ConnectionLimits value) {
        return withPort(serverCredentials, channelCredentials, value, accessControl);
    }

    public ServerEnvironment withAccessControl(AccessControl value) {
        return withPort(serverCredentials, channelCredentials, connectionLimits, value);
    }

    private ServerEnvironment withPort(
            ServerCredentials server,
            ChannelCredentials channel,
            ConnectionLimits limits,
            AccessControl access) {
        return new ServerEnvironment(
                clock,
                meterRegistry,
                server,
                channel,
                limits,
                access,
                readiness,
                statuses,
                condition,
                scheduler);
    }

    public ServerEnvironment withRegistries(
            ReadinessRegistry newReadiness, StatusRegistry newStatuses) {
        return new ServerEnvironment(
                clock,
                meterRegistry,
                serverCredentials,
                channelCredentials,
                connectionLimits,
                accessControl,
                newReadiness,
                newStatuses,
                condition,
                scheduler);
    }

    /**
     * Makes the server ping the other servers, and use the time on which they agree. The result
     * must be used for only one port.
     */
    public ServerEnvironment withPeerMonitoring(ClusterClock value) {
        return new ServerEnvironment(
                new TimeSource(value::millis, clock.monotonicClock()),
                meterRegistry,
                serverCredentials,
                channelCredentials,
                connectionLimits,
                accessControl,
                readiness,
                statuses,
                new ServerCondition(value),
                scheduler);
    }

    /**
     * Returns the time as one wrong clock in the cluster cannot falsify it, or null if it is
     * unknown. A server that sends no pings trusts its own clock. Never blocks.
     */
    public @Nullable TimeBounds verifiedTime() {
        return condition.equals(ServerCondition.UNMONITORED)
                ? TimeBounds.exactly(clock.currentTimeMillis())
                : condition.verifiedTime();
    }

    /**
     * Returns a new group for the meters of one component.
     *
     * @param tags alternating keys and values
     */
    public MetricGroup newMetricGroup(String... tags) {
        return new MetricGroup(meterRegistry, tags);
    }
}
