package io.flaredb.raft.transport;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.UnsafeByteOperations;
import io.flaredb.proto.raft.FrameType;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesRequest;
import org.junit.jupiter.api.Test;

class FrameTypesTest {
    private static final AppendEntriesRequest REQUEST =
            AppendEntriesRequest.newBuilder()
                    .setGroupId("c1-r1")
                    .setServerId("1-1:0")
                    .setPeerId("2-2:0")
                    .setTerm(1)
                    .setPrevLogTerm(1)
                    .setPrevLogIndex(7)
                    .setCommittedIndex(7)
                    .setData(ByteString.copyFromUtf8("data"))
                    .build();

    private static AppendEntriesRequest parse(ByteString bytes)
            throws InvalidProtocolBufferException {
        return (AppendEntriesRequest)
                FrameTypes.parseRequest(FrameType.FRAME_TYPE_APPEND_ENTRIES, bytes);
    }

    @Test
    void parsesEntriesWithoutCopyingData() throws InvalidProtocolBufferException {
        byte[] bytes = REQUEST.toByteArray();
        AppendEntriesRequest parsed = parse(UnsafeByteOperations.unsafeWrap(bytes));
        assertThat(parsed).isEqualTo(REQUEST);

        bytes[bytes.length - 1] = 'e'; // the data field is serialized last
        assertThat(parsed.getData().toStringUtf8()).isEqualTo("date");
    }

    @Test
    void rejectsTrailingBytes() {
        ByteString endGroupTag = ByteString.copyFrom(new byte[] {12});
        assertThatThrownBy(() -> parse(REQUEST.toByteString().concat(endGroupTag)))
                .isInstanceOf(InvalidProtocolBufferException.class);
    }
}
