package io.flaredb.fuzz.rpc;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.flaredb.net.HostAndPort;
import io.flaredb.proto.node.AddressProbeGrpc;
import io.flaredb.proto.node.CheckAddressRequest;
import io.flaredb.proto.node.IdentifyRequest;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.address.AddressVerifier;
import io.grpc.InsecureChannelCredentials;
import io.grpc.MethodDescriptor;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/** Fuzzes the AddressProbe service in {@code nodepb.proto}. */
public final class AddressProbeRpcTarget extends SingleServiceRpcTarget {
    private static final HostAndPort CLOSED_PORT = HostAndPort.parse("127.0.0.1:1");

    public AddressProbeRpcTarget(Path directory) {
        super(AddressProbeGrpc.getServiceDescriptor(), directory);
    }

    @Override
    void addService(RpcServer server) {
        server.add(new AddressVerifier(InsecureChannelCredentials.create()).service());
    }

    @Override
    List<Message> samples(MethodDescriptor<?, ?> method) {
        return SampleRequests.of(method, Map.of("address", CLOSED_PORT.toString()));
    }

    @Override
    void call(MethodDescriptor<?, ?> method, List<byte[]> requests) {
        if (requests.stream().noneMatch(AddressProbeRpcTarget::namesAnotherAddress)) {
            checkedCall(method, requests);
        }
        AddressProbeGrpc.newBlockingStub(client().channel())
                .withDeadlineAfter(TIMEOUT)
                .identify(IdentifyRequest.getDefaultInstance());
    }

    /** The fuzzer must not make the server connect to arbitrary hosts. */
    private static boolean namesAnotherAddress(byte[] request) {
        try {
            String address = CheckAddressRequest.parseFrom(request).getAddress();
            return !HostAndPort.parseReachable(address).equals(CLOSED_PORT);
        } catch (InvalidProtocolBufferException | IllegalArgumentException e) {
            return false;
        }
    }
}
