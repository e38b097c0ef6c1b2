package io.flaredb.etcd.gateway;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.Message;
import com.google.protobuf.util.JsonFormat;
import io.flaredb.etcd.proto.AuthStatusResponse;
import io.flaredb.etcd.proto.LeaderResponse;
import io.flaredb.etcd.proto.LockResponse;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.etcd.proto.StatusResponse;
import io.flaredb.etcd.proto.WatchResponse;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class JsonTranscoderTest {
    @Test
    void encodesEveryResponseLikeJsonFormatInSmallPieces() throws Exception {
        var printer =
                JsonFormat.printer().preservingProtoFieldNames().omittingInsignificantWhitespace();
        var types =
                Stream.of(
                                RangeResponse.getDescriptor(),
                                WatchResponse.getDescriptor(),
                                StatusResponse.getDescriptor(),
                                AuthStatusResponse.getDescriptor(),
                                LockResponse.getDescriptor(),
                                LeaderResponse.getDescriptor())
                        .flatMap(type -> type.getFile().getServices().stream())
                        .flatMap(service -> service.getMethods().stream())
                        .map(method -> method.getOutputType())
                        .toList();
        assertThat(types).hasSizeGreaterThan(40);

        for (Descriptor type : types) {
            Message message = filled(type, 4);
            StringBuilder json = new StringBuilder();
            for (var pieces = new JsonTranscoder(type, message.toByteArray()); pieces.hasNext(); ) {
                byte[] piece = pieces.next();
                assertThat(piece.length).isLessThan(64 << 10);
                json.append(new String(piece, UTF_8));
            }
            assertThat(json.toString()).isEqualTo(printer.print(message));
        }
    }

    private static Message filled(Descriptor type, int depth) {
        var message = DynamicMessage.newBuilder(type);
        for (FieldDescriptor field : depth == 0 ? List.<FieldDescriptor>of() : type.getFields()) {
            Object value =
                    switch (field.getJavaType()) {
                        case MESSAGE -> filled(field.getMessageType(), depth - 1);
                        case BYTE_STRING ->
                                ByteString.copyFromUtf8(
                                        "?".repeat(field.getName().equals("value") ? 70_000 : 2));
                        case STRING -> "\"é\n";
                        case ENUM -> field.getEnumType().getValues().getLast();
                        case BOOLEAN -> true;
                        case LONG -> -1L;
                        case INT, FLOAT, DOUBLE -> -1;
                    };
            message.setField(field, field.isRepeated() ? List.of(value, value) : value);
        }
        return message.build();
    }
}
