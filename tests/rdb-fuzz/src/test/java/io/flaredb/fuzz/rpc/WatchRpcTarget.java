package io.flaredb.fuzz.rpc;

import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import io.flaredb.proto.kv.FlareWatchGrpc;
import io.grpc.MethodDescriptor;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Fuzzes the watch service, {@code watchpb.proto}. */
public final class WatchRpcTarget extends StoreRpcTarget {
    public WatchRpcTarget(Path directory) {
        super(FlareWatchGrpc.getServiceDescriptor(), directory);
    }

    /** Adds requests that start a new watch, because a generated cursor is never valid. */
    @Override
    List<Message> samples(MethodDescriptor<?, ?> method) {
        List<Message> samples = new ArrayList<>(super.samples(method));
        Message.Builder fresh = samples.getFirst().toBuilder();
        for (FieldDescriptor field : fresh.getDescriptorForType().getFields()) {
            if (field.getName().equals("cursor") || field.getName().equals("position")) {
                fresh.clearField(field);
            }
        }
        samples.add(fresh.build());
        FieldDescriptor initial = fresh.getDescriptorForType().findFieldByName("initial_state");
        samples.add(fresh.setField(initial, true).build());
        return samples;
    }

    @Override
    void call(MethodDescriptor<?, ?> method, List<byte[]> requests) {
        checkStatus(method, client().callUntilFirstResponse(method, requests.getFirst(), TIMEOUT));
        checkServing();
    }
}
