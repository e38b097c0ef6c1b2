package io.flaredb.server.cluster;

import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.internal.pd.PdConnection;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.transport.CallFailedException;
import io.flaredb.client.internal.transport.ChannelPool;
import io.flaredb.client.internal.transport.ClientIdentity;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.flow.Timer;
import io.grpc.ChannelCredentials;
import java.util.List;

/**
 * A store's connection for heartbeats, which shares no socket or thread with other requests, and
 * outlasts invalid certificates. Only a {@link RequestRejectedException} is permanent; its cause
 * has the gRPC status, if there is one. Thread-safe.
 */
public final class StorePdConnection extends PdConnection implements AutoCloseable {
    private final ChannelPool channels;
    private final Timer timer;

    private StorePdConnection(List<HostAndPort> endpoints, ChannelPool channels, Timer timer) {
        super(endpoints, channels, timer);
        this.channels = channels;
        this.timer = timer;
    }

    public static StorePdConnection open(
            List<HostAndPort> endpoints, ChannelCredentials credentials, String userAgent) {
        ClientIdentity identity = new ClientIdentity(credentials, null, userAgent);
        Timer timer = new Timer("pd-client-timer");
        identity.poll(timer);
        return new StorePdConnection(endpoints, ChannelPool.forHeartbeats(identity), timer);
    }

    @Override
    protected RuntimeException classify(String address, CallFailedException failed) {
        RuntimeException failure = super.classify(address, failed);
        String message = String.valueOf(failure.getMessage());
        if (failure instanceof InvalidRequestException) {
            message = name(address) + " rejected the request: " + message;
        } else if (!(failure instanceof RequestRejectedException)) {
            return new RetryableException(message, 0, failed);
        }
        return new RequestRejectedException(message, failed.status().asException());
    }

    @Override
    protected boolean searchesAtRefresh(long number) {
        return true;
    }

    @Override
    protected String describeBinding(String clusterId) {
        return "this store belongs to cluster "
                + clusterId
                + "; check the endpoints and the data directory; if the PD's data was lost, start an empty PD with --join and run 'flaredb recover pd'";
    }

    @Override
    public void close() {
        channels.close();
        timer.close();
    }

    @Override
    protected long refreshBackoffNanos(long durationNanos) {
        return 0;
    }
}
