package io.flaredb.embedded;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.client.internal.spi.ResponseQueue;
import io.flaredb.client.internal.spi.WatchTransport;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.flaredb.proto.kv.WatchRegionResponse;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.watch.WatchHandler;
import io.flaredb.server.watch.WatchSink;
import io.flaredb.server.watch.WatchStream;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/** Opens watch streams on the {@link WatchHandler} of an embedded store. Thread-safe. */
final class EmbeddedWatchTransport implements WatchTransport {
    private final WatchHandler handler;
    private final KvSender kv;
    private final RetryLoop retry;

    EmbeddedWatchTransport(WatchHandler handler, KvSender kv, RetryLoop retry) {
        this.handler = handler;
        this.kv = kv;
        this.retry = retry;
    }

    @Override
    public CompletableFuture<RegionStream> open(
            Bytes key, Function<RegionRef, WatchRegionRequest> request, Deadline deadline) {
        return retry.run(
                deadline,
                () ->
                        kv.locate(key, deadline)
                                .thenCompose(region ->
                                        attempt(region, request.apply(region), deadline)));
    }

    private CompletableFuture<RegionStream> attempt(
            RegionRef region, WatchRegionRequest request, Deadline deadline) {
        ResponseQueue<WatchRegionResponse> responses = new ResponseQueue<>();
        CompletableFuture<WatchRegionResponse> first = responses.next();
        WatchStream stream =
                handler.open(request, CallerIdentity.EMBEDDED, new QueueSink(responses));
        first.whenComplete((response, error) -> {
            if (error != null) {
                stream.cancel();
            }
        });
        return EmbeddedKvSender.withTimeout(first, deadline, EmbeddedErrorMapper::readTimedOut)
                .thenApply(response -> new LocalStream(region, response, responses, stream));
    }

    private record LocalStream(
            RegionRef region,
            WatchRegionResponse firstResponse,
            ResponseQueue<WatchRegionResponse> responses,
            WatchStream stream)
            implements RegionStream {
        @Override
        public CompletableFuture<WatchRegionResponse> next() {
            CompletableFuture<WatchRegionResponse> next = responses.next();
            stream.onReady();
            return next;
        }

        @Override
        public void cancel() {
            stream.cancel();
        }
    }

    private record QueueSink(ResponseQueue<WatchRegionResponse> responses)
            implements WatchSink<WatchRegionResponse> {
        @Override
        public boolean isReady() {
            return responses.hasWaitingReader();
        }

        @Override
        public void send(WatchRegionResponse response) {
            if (response.hasRegionError()) {
                responses.fail(EmbeddedErrorMapper.ofRegionError(response.getRegionError()));
            } else {
                responses.add(response);
            }
        }

        @Override
        public void complete() {
            responses.fail(new RetryableException("the embedded store has ended the stream"));
        }

        @Override
        public void fail(RequestFailure failure) {
            responses.fail(EmbeddedErrorMapper.ofRead(failure));
        }

        @Override
        public void reset() {
            complete();
        }
    }
}
