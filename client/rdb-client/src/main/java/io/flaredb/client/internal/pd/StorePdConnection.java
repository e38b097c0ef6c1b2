package io.flaredb.client.internal.pd;

import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.transport.CallFailedException;
import io.flaredb.client.internal.transport.ChannelPool;
import io.flaredb.client.internal.transport.ClientIdentity;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.flow.Timer;
import io.grpc.ChannelCredentials;
import java.util.List;

/** The connection of a store, which owns its threads and outlasts invalid certificates. */
public final class StorePdConnection extends PdConnection implements PdChannel {
    private StorePdConnection(List<HostAndPort> endpoints, ChannelPool channels, Timer timer) {
        super(endpoints, channels, timer);
    }

    public static PdChannel open(
            List<HostAndPort> endpoints, ChannelCredentials credentials, String userAgent) {
        ClientIdentity identity = new ClientIdentity(credentials, null, userAgent);
        Timer timer = new Timer("pd-client-timer");
        identity.poll(timer);
        return new StorePdConnection(endpoints, ChannelPool.forHeartbeats(identity), timer);
    }

    @Override
    RuntimeException classify(String address, CallFailedException failed) {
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
    boolean searchesAtRefresh(long number) {
        return true;
    }

    @Override
    String describeBinding(String clusterId) {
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
    long refreshBackoffNanos(long durationNanos) {
        return 0;
    }
}
