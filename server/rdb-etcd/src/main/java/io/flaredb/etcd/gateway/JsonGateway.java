package io.flaredb.etcd.gateway;

import com.google.common.base.CharMatcher;
import io.flaredb.etcd.gateway.GatewayConnection.Exchange;
import io.flaredb.etcd.monitor.EtcdMetrics;
import io.flaredb.etcd.service.EtcdAuthenticator;
import io.flaredb.etcd.service.KeySpaceClient;
import io.flaredb.rpc.SecondaryPort;
import io.flaredb.rpc.http.HttpReply;
import io.flaredb.rpc.memory.FairMemoryPool;
import io.flaredb.rpc.monitor.RpcMetrics;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.runtime.HeapBudget;
import io.grpc.Attributes;
import io.grpc.BindableService;
import io.grpc.Metadata;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.ServerMethodDefinition;
import io.grpc.Status;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandler;
import io.grpc.netty.shaded.io.netty.handler.codec.http.HttpHeaderNames;
import io.grpc.netty.shaded.io.netty.handler.codec.http.HttpMethod;
import io.grpc.netty.shaded.io.netty.handler.codec.http.HttpRequest;
import io.grpc.netty.shaded.io.netty.handler.codec.http.HttpResponseStatus;
import io.grpc.netty.shaded.io.netty.handler.codec.http.HttpServerCodec;
import io.grpc.netty.shaded.io.netty.handler.codec.http.QueryStringDecoder;
import io.grpc.netty.shaded.io.netty.handler.stream.ChunkedWriteHandler;
import io.grpc.netty.shaded.io.netty.handler.timeout.WriteTimeoutHandler;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/** Serves etcd's gRPC services as JSON over HTTP/1, and its probes. Thread-safe. */
public final class JsonGateway implements SecondaryPort.HttpProtocol {
    /** The HTTP headers that services receive, and their names in gRPC. */
    private static final Map<String, Metadata.Key<String>> METADATA =
            Map.of(
                    "authorization", key("authorization"),
                    "grpc-metadata-token", key("token"),
                    "grpc-metadata-hasleader", key("hasleader"));

    private static final CharMatcher NOT_PRINTABLE = CharMatcher.inRange(' ', '~').negate();

    private final GatewayRoutes routes;
    private final EtcdProbes probes;
    private final RpcMetrics metrics;
    private final GatewayLimits limits;
    private final int maxElements;
    private final EtcdAuthenticator authenticator;
    private final FairMemoryPool bodies;

    public JsonGateway(
            List<? extends BindableService> services,
            EtcdAuthenticator authenticator,
            KeySpaceClient keySpace,
            RpcMetrics metrics,
            EtcdMetrics etcdMetrics,
            GatewayLimits limits,
            TimeSource clock) {
        this.routes = new GatewayRoutes(services);
        this.probes = new EtcdProbes(keySpace, etcdMetrics);
        this.metrics = metrics;
        this.limits = limits;
        this.maxElements = keySpace.limits().fields();
        this.authenticator = authenticator;
        this.bodies =
                new FairMemoryPool(limits.totalBodyBytes(), clock::nanoTime)
                        .meteredAs(HeapBudget.ETCD_JSON_BODIES);
    }

    private static Metadata.Key<String> key(String name) {
        return Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
    }

    @Override
    public List<ChannelHandler> handlers(
            Attributes transport, List<ServerInterceptor> interceptors) {
        return List.of(
                new ChunkedWriteHandler(),
                new WriteTimeoutHandler(limits.transferTimeout().toNanos(), TimeUnit.NANOSECONDS),
                new HttpServerCodec(),
                new GatewayConnection(
                        limits,
                        (request, channel) ->
                                new RequestBody(
                                        limits.bodyBytes(),
                                        maxElements,
                                        bodies,
                                        authenticator.identify(transport, metadataOf(request)),
                                        channel),
                        exchange -> route(exchange, transport, interceptors)));
    }

    private void route(
            Exchange exchange, Attributes transport, List<ServerInterceptor> interceptors) {
        HttpRequest request = exchange.request();
        HttpResponder responder = exchange.responder();
        QueryStringDecoder target = new QueryStringDecoder(request.uri());
        String path = target.rawPath();
        ServerMethodDefinition<?, ?> method = routes.find(path);
        if (path.equals(EtcdProbes.METRICS)
                && !authenticator.admitsScrape(transport, metadataOf(request))) {
            reply(
                    responder,
                    HttpReply.text(
                            401, "the metrics need the certificate or token of a FlareDB user"));
        } else if (EtcdProbes.PATHS.contains(path)) {
            probe(exchange, target);
        } else if (!GatewayRoutes.isApiPath(path)) {
            reply(responder, new HttpReply(404, HttpResponder.TEXT, "404 page not found\n"));
        } else if (method == null) {
            responder.fail(Status.NOT_FOUND.withDescription("Not Found"));
        } else if (!request.method().equals(HttpMethod.POST)) {
            responder.fail(Status.UNIMPLEMENTED.withDescription("Method Not Allowed"));
        } else if (request.headers().contains(HttpHeaderNames.ORIGIN)) {
            // Otherwise any website could make its visitors' browsers change keys on loopback.
            responder.fail(
                    Status.PERMISSION_DENIED.withDescription(
                            "flaredb: requests from web pages are rejected; remove the Origin header"));
        } else {
            call(method, exchange, transport, interceptors);
        }
    }

    private void probe(Exchange exchange, QueryStringDecoder target) {
        HttpResponder responder = exchange.responder();
        if (exchange.request().method().equals(HttpMethod.GET)) {
            probes.get(target.rawPath(), target.parameters())
                    .thenAcceptAsync(reply -> reply(responder, reply), responder.loop());
        } else {
            reply(responder, new HttpReply(405, HttpResponder.TEXT, "Method Not Allowed\n"));
        }
    }

    private static void reply(HttpResponder responder, HttpReply reply) {
        responder.send(
                HttpResponseStatus.valueOf(reply.status()),
                reply.contentType(),
                JsonResponses.utf8(reply.body()));
    }

    private static Metadata metadataOf(HttpRequest request) {
        Metadata headers = new Metadata();
        METADATA.forEach((name, key) -> {
            String value = request.headers().get(name);
            if (value != null) {
                headers.put(key, NOT_PRINTABLE.replaceFrom(value, '?'));
            }
        });
        return headers;
    }

    private <Q, R> void call(
            ServerMethodDefinition<Q, R> method,
            Exchange exchange,
            Attributes transport,
            List<ServerInterceptor> interceptors) {
        ServerCallHandler<Q, R> handler = method.getServerCallHandler();
        for (ServerInterceptor interceptor : interceptors) {
            ServerCallHandler<Q, R> next = handler;
            handler = (call, metadata) -> interceptor.interceptCall(call, metadata, next);
        }
        new GatewayCall<>(
                        method.getMethodDescriptor(),
                        transport,
                        exchange.body(),
                        exchange.responder(),
                        metrics.start(method.getMethodDescriptor()))
                .start(handler, metadataOf(exchange.request()));
    }
}
