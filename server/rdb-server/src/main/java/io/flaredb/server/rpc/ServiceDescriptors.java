package io.flaredb.server.rpc;

import io.grpc.MethodDescriptor;
import io.grpc.ServiceDescriptor;
import java.util.LinkedHashMap;
import java.util.Map;

/** Adapts generated services, because gRPC binds only the very methods that a service lists. */
public final class ServiceDescriptors {
    private ServiceDescriptors() {}

    /** Returns a service in which the given methods replace those with the same names. */
    public static ServiceDescriptor replacing(
            ServiceDescriptor declared, MethodDescriptor<?, ?>... replacements) {
        Map<String, MethodDescriptor<?, ?>> byName = new LinkedHashMap<>();
        declared.getMethods().forEach(each -> byName.put(each.getFullMethodName(), each));
        for (MethodDescriptor<?, ?> each : replacements) {
            byName.put(each.getFullMethodName(), each);
        }
        var service = ServiceDescriptor.newBuilder(declared.getName());
        byName.values().forEach(service::addMethod);
        return service.setSchemaDescriptor(declared.getSchemaDescriptor()).build();
    }
}
