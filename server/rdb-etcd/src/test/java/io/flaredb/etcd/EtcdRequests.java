package io.flaredb.etcd;

import static com.google.protobuf.ByteString.copyFromUtf8;

import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RangeRequest;
import java.util.List;

/** Short forms of requests and responses for tests. */
public final class EtcdRequests {
    private EtcdRequests() {}

    public static PutRequest.Builder put(String key, String value) {
        return PutRequest.newBuilder().setKey(copyFromUtf8(key)).setValue(copyFromUtf8(value));
    }

    public static RangeRequest.Builder get(String key) {
        return RangeRequest.newBuilder().setKey(copyFromUtf8(key));
    }

    public static RangeRequest.Builder range(String key, String end) {
        return get(key).setRangeEnd(copyFromUtf8(end));
    }

    public static DeleteRangeRequest.Builder delete(String key, String end) {
        return DeleteRangeRequest.newBuilder()
                .setKey(copyFromUtf8(key))
                .setRangeEnd(copyFromUtf8(end));
    }

    /** Returns the entries as {@code key=value}. */
    public static List<String> entries(List<KeyValue> entries) {
        return entries.stream()
                .map(each -> each.getKey().toStringUtf8() + '=' + each.getValue().toStringUtf8())
                .toList();
    }
}
