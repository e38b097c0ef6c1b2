package io.flaredb.it.overload;

import com.google.common.base.Ascii;
import com.google.protobuf.Descriptors;
import com.google.protobuf.Message;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.protobuf.ProtoUtils;
import java.io.InputStream;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/** Concurrent calls whose responses are discarded. Closing it cancels the unfinished ones. */
final class Burst implements AutoCloseable {
    /** How the caller treats its calls. */
    enum Caller {
        READS(Duration.ofSeconds(3)),
        NEVER_READS(Duration.ofSeconds(1)),
        ABANDONS(Duration.ofMillis(100));

        private final Duration timeout;

        Caller(Duration timeout) {
            this.timeout = timeout;
        }
    }

    private final Caller caller;
    private final List<CompletableFuture<String>> outcomes = new ArrayList<>();
    private final CompletableFuture<Boolean> closed = new CompletableFuture<>();

    Burst(Caller caller) {
        this.caller = caller;
    }

    void send(Channel channel, Descriptors.MethodDescriptor method, Message request) {
        var descriptor =
                MethodDescriptor.newBuilder(ProtoUtils.marshaller(request), new Discarder())
                        .setFullMethodName(
                                method.getService().getFullName() + "/" + method.getName())
                        .setType(MethodDescriptor.MethodType.UNKNOWN)
                        .build();
        var call = channel.newCall(descriptor, CallOptions.DEFAULT);
        CompletableFuture<String> outcome = new CompletableFuture<>();
        call.start(
                new ClientCall.Listener<>() {
                    @Override
                    public void onClose(Status status, Metadata trailers) {
                        outcome.complete(
                                status.isOk()
                                        ? "OK"
                                        : status.getCode() + " " + status.getDescription());
                    }
                },
                new Metadata());
        if (caller != Caller.NEVER_READS) {
            call.request(Integer.MAX_VALUE);
        }
        call.sendMessage(request);
        call.halfClose();
        outcomes.add(outcome);
        closed.thenRun(() -> call.cancel("abandoned", null));
    }

    void post(HttpClient client, String url, String json) {
        HttpRequest request =
                HttpRequest.newBuilder(URI.create(url))
                        .header("content-type", "application/json")
                        .POST(HttpRequest.BodyPublishers.ofString(json))
                        .build();
        var response =
                client.sendAsync(
                        request,
                        _ ->
                                caller == Caller.NEVER_READS
                                        ? HttpResponse.BodySubscribers.mapping(
                                                HttpResponse.BodySubscribers.ofInputStream(),
                                                _ -> true)
                                        : HttpResponse.BodySubscribers.replacing(true));
        outcomes.add(
                response.handle(
                        (done, _) -> done == null ? "disconnected" : "HTTP " + done.statusCode()));
        closed.thenRun(client::shutdownNow);
    }

    /** Waits as long as the caller would, and returns how often each outcome occurred. */
    Map<String, Long> awaitOutcomes() {
        outcomes.forEach(each ->
                each.completeOnTimeout(
                        "unfinished", caller.timeout.toMillis(), TimeUnit.MILLISECONDS));
        Map<String, Long> counts =
                outcomes.stream()
                        .map(each ->
                                Ascii.truncate(each.join().replaceAll("\\d{4,}", "N"), 110, "..."))
                        .collect(Collectors.groupingBy(each -> each, Collectors.counting()));
        if (caller == Caller.ABANDONS) {
            close();
        }
        return counts;
    }

    @Override
    public void close() {
        closed.complete(true);
    }

    private static final class Discarder implements MethodDescriptor.Marshaller<Boolean> {
        @Override
        public InputStream stream(Boolean response) {
            throw new UnsupportedOperationException();
        }

        @Override
        public Boolean parse(InputStream response) {
            return true;
        }
    }
}
