package io.flaredb.rpc.decoding;

/**
 * The limits for decoding one request.
 *
 * @param decompressedBytes bounds the work that a few compressed KiB cause on an event loop
 * @param fields see {@link BoundedDecoder}
 */
public record DecodingLimits(int bytes, int decompressedBytes, int fields) {}
