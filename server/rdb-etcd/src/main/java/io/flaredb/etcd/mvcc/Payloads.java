package io.flaredb.etcd.mvcc;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Parser;

/** Decodes messages without copying their keys and values. */
public final class Payloads {
    /**
     * The highest limit for a write request. An event with its previous value must fit in one
     * message between nodes.
     */
    public static final int MAX_WRITE_BYTES = 12 << 20;

    /** The limit for a response that is not read in pages. A node accepts 32 MiB from another. */
    public static final int MAX_RESPONSE_BYTES = 28 << 20;

    private Payloads() {}

    /**
     * Decodes a message, which then shares the memory of {@code encoded}.
     *
     * @throws IllegalArgumentException if it is malformed
     */
    public static <M> M parse(Parser<M> parser, ByteString encoded) {
        CodedInputStream in = encoded.newCodedInput();
        in.enableAliasing(true);
        try {
            return parser.parseFrom(in);
        } catch (InvalidProtocolBufferException e) {
            throw new IllegalArgumentException("the payload is malformed: " + e.getMessage(), e);
        }
    }
}
