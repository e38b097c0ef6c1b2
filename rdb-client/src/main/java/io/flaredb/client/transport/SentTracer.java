package io.flaredb.client.transport;

import io.grpc.Attributes;
import io.grpc.ClientStreamTracer;
import io.grpc.Metadata;

/**
 * Records whether a call has been assigned to a connection. Before that, no part of it can have
 * been sent. The actual write would be a more precise signal, but gRPC reports it only afterwards.
 */
public final class SentTracer extends ClientStreamTracer.Factory {
    private volatile boolean maybeSent;

    /** Returns false only if the server cannot have received any part of the call. */
    public boolean maybeSent() {
        return maybeSent;
    }

    @Override
    public ClientStreamTracer newClientStreamTracer(
            ClientStreamTracer.StreamInfo info, Metadata headers) {
        return new ClientStreamTracer() {
            @Override
            public void streamCreated(Attributes transport, Metadata headers) {
                maybeSent = true;
            }
        };
    }
}
