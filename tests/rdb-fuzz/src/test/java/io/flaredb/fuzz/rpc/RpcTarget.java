package io.flaredb.fuzz.rpc;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.protobuf.Message;
import io.flaredb.fuzz.harness.Finding;
import io.flaredb.fuzz.harness.FuzzFields;
import io.flaredb.fuzz.harness.FuzzHarness;
import io.flaredb.fuzz.harness.FuzzTarget;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ProcessRole;
import io.flaredb.storage.meta.StoreIdentity;
import io.grpc.MethodDescriptor;
import io.grpc.ServiceDescriptor;
import io.grpc.Status;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * Sends raw bytes to every method of some gRPC services, through the real transport, decoder,
 * validation and handler. The call must end with a documented status before its deadline, and the
 * server must still serve afterwards.
 *
 * <p>The first field of an input names the method. The other fields are the request messages.
 */
abstract class RpcTarget implements FuzzTarget {
    /** The same in every run, so that saved inputs stay valid. */
    static final long CLUSTER_ID = 7;

    static final HostAndPort ANY_PORT = HostAndPort.parse("127.0.0.1:0");

    /** A call that takes this long is a hang. */
    static final Duration TIMEOUT = Duration.ofSeconds(20);

    private static final Set<Status.Code> DOCUMENTED =
            EnumSet.of(
                    Status.Code.OK,
                    Status.Code.INVALID_ARGUMENT,
                    Status.Code.FAILED_PRECONDITION,
                    Status.Code.NOT_FOUND,
                    Status.Code.ALREADY_EXISTS,
                    Status.Code.RESOURCE_EXHAUSTED,
                    Status.Code.UNAVAILABLE);

    /** Limits the state that earlier inputs leave behind. */
    private static final int INPUTS_PER_SERVER = 5_000;

    private final Path directory;
    private final List<MethodDescriptor<?, ?>> methods;
    private @Nullable RawRpcClient client;
    private int inputs;
    private boolean intact;

    RpcTarget(ServiceDescriptor service, Path directory) {
        this(List.of(service), directory);
    }

    RpcTarget(List<ServiceDescriptor> services, Path directory) {
        this.directory = directory.resolve("server");
        this.methods =
                services.stream()
                        .<MethodDescriptor<?, ?>>flatMap(each -> each.getMethods().stream())
                        .toList();
    }

    List<MethodDescriptor<?, ?>> methods() {
        return methods;
    }

    /** Starts the server in a new directory and returns its address. */
    abstract HostAndPort start(Path dataDirectory) throws Exception;

    abstract void stop() throws Exception;

    /** Makes the call and checks its outcome and that the server still serves. */
    abstract void call(MethodDescriptor<?, ?> method, List<byte[]> requests) throws Exception;

    /** Returns valid requests of a method. */
    abstract List<? extends Message> samples(MethodDescriptor<?, ?> method);

    /** Returns whether an input has legitimately changed the server so that the seeds are stale. */
    boolean needsRestart() {
        return false;
    }

    @Override
    public List<byte[]> seeds() {
        List<byte[]> seeds = new ArrayList<>();
        for (MethodDescriptor<?, ?> method : methods) {
            for (Message request : samples(method)) {
                seeds.add(FuzzFields.join(nameOf(method).getBytes(UTF_8), request.toByteArray()));
            }
        }
        return seeds;
    }

    @Override
    public void prepare() throws Exception {
        if (!intact || inputs >= INPUTS_PER_SERVER || needsRestart()) {
            close();
            FuzzHarness.deleteTree(directory);
            client = new RawRpcClient(start(directory));
            inputs = 0;
            intact = true;
        }
    }

    @Override
    public final void run(byte[] input) throws Exception {
        List<byte[]> fields = FuzzFields.split(input, 2);
        MethodDescriptor<?, ?> method = methodNamed(new String(fields.getFirst(), UTF_8));
        inputs++;
        intact = false;
        call(
                method,
                fields.subList(1, method.getType().clientSendsOneMessage() ? 2 : fields.size()));
        intact = true;
    }

    /** An unknown name selects an arbitrary method, so that no input is wasted. */
    private MethodDescriptor<?, ?> methodNamed(String name) {
        for (MethodDescriptor<?, ?> method : methods) {
            if (nameOf(method).equals(name)) {
                return method;
            }
        }
        return methods.get(Math.floorMod(name.hashCode(), methods.size()));
    }

    static String nameOf(MethodDescriptor<?, ?> method) {
        return Objects.requireNonNull(method.getBareMethodName());
    }

    RawRpcClient client() {
        return Objects.requireNonNull(client);
    }

    /** Makes a call that must end with a documented status, and returns its responses. */
    List<byte[]> checkedCall(MethodDescriptor<?, ?> method, List<byte[]> requests) {
        RawRpcClient.Reply reply = client().call(method, requests, TIMEOUT, responses -> true);
        checkStatus(method, reply.status());
        return reply.messages();
    }

    static void checkStatus(MethodDescriptor<?, ?> method, Status status) {
        if (!DOCUMENTED.contains(status.getCode())) {
            throw new Finding(nameOf(method) + " " + status.getCode(), status.toString());
        }
    }

    /** Starts a placement driver with {@link #CLUSTER_ID}. */
    static PlacementDriverServer startPlacementDriver(Path dataDirectory) {
        if (!Files.exists(dataDirectory)) {
            try (StorageEngine engine =
                    StorageEngine.open(dataDirectory, STORAGE, ProcessRole.PLACEMENT_DRIVER)) {
                engine.writeIdentity(
                        new StoreIdentity(
                                ProcessRole.PLACEMENT_DRIVER, UUID.randomUUID(), CLUSTER_ID, 1));
            }
        }
        return PlacementDriverServer.start(
                ANY_PORT, dataDirectory, PdOptions.defaults(), FuzzHarness::report);
    }

    @Override
    public void close() throws Exception {
        if (client != null) {
            client.close();
            client = null;
            stop();
        }
    }
}
