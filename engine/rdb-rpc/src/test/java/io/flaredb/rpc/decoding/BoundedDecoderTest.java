package io.flaredb.rpc.decoding;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.DescriptorProtos.DescriptorProto;
import com.google.protobuf.DescriptorProtos.FieldDescriptorProto;
import com.google.protobuf.DescriptorProtos.SourceCodeInfo.Location;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import java.util.Collections;
import java.util.HexFormat;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Uses protobuf's own descriptor types, because they have recursive and packed fields. */
class BoundedDecoderTest {
    private static final DescriptorProto NAMED = DescriptorProto.newBuilder().setName("a").build();
    private static final BoundedDecoder<DescriptorProto> DECODER = BoundedDecoder.of(NAMED);

    @Test
    void decodesMessageWithAsManyFieldsAsAllowed() throws Exception {
        DescriptorProto message = withEmptyElements(BoundedDecoder.MAX_FIELDS);

        assertThat(DECODER.decode(message.toByteArray())).isEqualTo(message);
        assertThat(DECODER.decode(message.toByteString())).isEqualTo(message);
    }

    @Test
    void acceptsAndDiscardsFewUnknownFieldsOfEveryWireType() throws Exception {
        String unknown = "7801" + "790102030405060708" + "7a026869" + "7d01020304" + "7b08017c";

        assertThat(DECODER.decode(hex(unknown + "0a0161"))).isEqualTo(NAMED);
        assertThat(DECODER.decode(hex("1a05" + "7801" + "0a0161")).getNestedType(0))
                .isEqualTo(NAMED);
    }

    @Test
    void usesLastOfFewRepetitionsOfSingularField() throws Exception {
        assertThat(DECODER.decode(hex("0a0162" + "0a0161"))).isEqualTo(NAMED);
    }

    @ParameterizedTest
    @ValueSource(strings = {"7801", "7a00", "7b7c", "7d01020304", "0a0161", "3a00"})
    void rejectsManyUnknownOrDuplicateFieldsAtAnyDepth(String field) {
        String fields = field.repeat(200);
        int size = fields.length() / 2;
        String length = "%02x%02x".formatted(size % 128 + 128, size / 128);

        assertRejected(hex(fields), "unknown or duplicate fields", "the maximum is 100");
        assertRejected(hex("1a" + length + fields), "unknown or duplicate fields");
    }

    @Test
    void countsFieldsInsideUnknownGroups() {
        assertRejected(hex("7b" + "7b7c".repeat(200) + "7c"), "unknown or duplicate fields");
    }

    @Test
    void rejectsDeepNesting() {
        DescriptorProto nested = NAMED;
        for (int depth = 0; depth <= BoundedDecoder.MAX_DEPTH; depth++) {
            nested = DescriptorProto.newBuilder().addNestedType(nested).build();
        }

        assertRejected(nested.toByteArray(), "33 levels deep", "the maximum is 32");
        assertRejected(hex("7b".repeat(100_000)), "33 levels deep");
    }

    @Test
    void countsElementsOfAllNestedListsTogether() {
        Message message =
                DescriptorProto.newBuilder()
                        .addAllNestedType(Collections.nCopies(200, withEmptyElements(500)))
                        .build();

        assertRejected(message.toByteArray(), "DescriptorProto.field", "the maximum is 100000");
    }

    @Test
    void countsPackedElements() throws Exception {
        var decoder = BoundedDecoder.of(Location.getDefaultInstance());
        Location few = Location.newBuilder().addPath(1).addPath(-1).build();
        ByteString many =
                Location.newBuilder()
                        .addAllPath(Collections.nCopies(100_001, 1))
                        .build()
                        .toByteString();

        assertThat(decoder.decode(few.toByteArray())).isEqualTo(few);
        assertThatThrownBy(() -> decoder.decode(many)).hasMessageContaining("Location.path");
    }

    @Test
    void rejectsKnownFieldWithWrongWireType() {
        assertRejected(hex("0801"), "DescriptorProto.name has wire type 0; it must be 2");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "00",
                "0a",
                "0a0561",
                "1a050a",
                "1affffffff0f",
                "7b",
                "7c0a0161",
                "7b74",
                "7f"
            })
    void rejectsMalformedMessage(String message) {
        assertThatThrownBy(() -> DECODER.decode(hex(message)))
                .isInstanceOf(InvalidProtocolBufferException.class);
    }

    private static DescriptorProto withEmptyElements(int count) {
        return DescriptorProto.newBuilder()
                .addAllField(Collections.nCopies(count, FieldDescriptorProto.getDefaultInstance()))
                .build();
    }

    private static void assertRejected(byte[] message, String... fragments) {
        assertThatThrownBy(() -> DECODER.decode(message))
                .isInstanceOf(InvalidProtocolBufferException.class)
                .hasMessageContainingAll(fragments);
    }

    private static byte[] hex(String digits) {
        return HexFormat.of().parseHex(digits);
    }
}
