package io.flaredb.shaded.patch;

import com.google.protobuf.ByteOutput;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * Converts between byte arrays and {@link ByteString} without copying. Callers must not modify the
 * shared bytes.
 *
 * <p>Replaces JRaft's {@code ZeroByteStringHelper}, which is declared in {@code
 * com.google.protobuf} to reach package-private methods. That split package is illegal on the
 * module path.
 */
public final class ZeroCopyByteStrings {
    private ZeroCopyByteStrings() {}

    public static ByteString wrap(byte[] bytes) {
        return UnsafeByteOperations.unsafeWrap(bytes);
    }

    public static ByteString wrap(byte[] bytes, int offset, int length) {
        return UnsafeByteOperations.unsafeWrap(bytes, offset, length);
    }

    public static ByteString wrap(ByteBuffer buffer) {
        return UnsafeByteOperations.unsafeWrap(buffer);
    }

    /** Returns the backing array if the string covers exactly one array, and a copy otherwise. */
    public static byte[] getByteArray(ByteString bytes) {
        BackingArrayFinder finder = new BackingArrayFinder(bytes.size());
        try {
            UnsafeByteOperations.unsafeWriteTo(bytes, finder);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return finder.array != null ? finder.array : bytes.toByteArray();
    }

    /** Captures an array that holds the entire string and nothing else. */
    private static final class BackingArrayFinder extends ByteOutput {
        private final int size;
        private byte @Nullable [] array;

        BackingArrayFinder(int size) {
            this.size = size;
        }

        @Override
        public void writeLazy(byte[] value, int offset, int length) {
            if (length == size && value.length == size) {
                array = value;
            }
        }

        @Override
        public void writeLazy(ByteBuffer value) {}

        @Override
        public void write(byte value) {}

        @Override
        public void write(byte[] value, int offset, int length) {}

        @Override
        public void write(ByteBuffer value) {}
    }
}
