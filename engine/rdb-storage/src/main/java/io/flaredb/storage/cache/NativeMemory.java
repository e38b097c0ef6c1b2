package io.flaredb.storage.cache;

import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/**
 * Zeroed memory outside the heap, addressed by byte offset. An access must not cross a multiple of
 * 1 GiB, and throws {@link IllegalStateException} after {@link #close}.
 *
 * <p>The memory belongs to a {@code java.lang.foreign.Arena}, because only the garbage collector
 * can free an ordinary direct buffer safely. That API is a preview in Java 21, so it is called
 * through reflection.
 */
final class NativeMemory implements AutoCloseable {
    private static final int CHUNK_SHIFT = 30;
    private static final int CHUNK_BYTES = 1 << CHUNK_SHIFT;
    private static final VarHandle LONG =
            MethodHandles.byteBufferViewVarHandle(long[].class, ByteOrder.nativeOrder());

    private final AutoCloseable arena;
    private final ByteBuffer[] chunks;
    private final long size;

    /**
     * Allocates {@code size} bytes at a multiple of {@code alignment}.
     *
     * @throws OutOfMemoryError if there is not enough native memory
     */
    NativeMemory(long size, long alignment) {
        this.size = size;
        this.chunks = new ByteBuffer[Math.toIntExact(Math.ceilDiv(size, CHUNK_BYTES))];
        try {
            Class<?> arenaType = Class.forName("java.lang.foreign.Arena");
            Class<?> segmentType = Class.forName("java.lang.foreign.MemorySegment");
            Method allocate = arenaType.getMethod("allocate", long.class, long.class);
            Method asSlice = segmentType.getMethod("asSlice", long.class, long.class);
            Method asByteBuffer = segmentType.getMethod("asByteBuffer");
            this.arena = (AutoCloseable) arenaType.getMethod("ofShared").invoke(null);
            Object segment = allocate.invoke(arena, size, alignment);
            for (int i = 0; i < chunks.length; i++) {
                long start = (long) i << CHUNK_SHIFT;
                Object slice = asSlice.invoke(segment, start, Math.min(CHUNK_BYTES, size - start));
                chunks[i] =
                        ((ByteBuffer) asByteBuffer.invoke(slice)).order(ByteOrder.nativeOrder());
            }
        } catch (InvocationTargetException e) {
            if (e.getTargetException() instanceof Error error) {
                throw error;
            }
            throw new IllegalStateException(e);
        } catch (ReflectiveOperationException e) {
            throw new LinkageError("java.lang.foreign is not available", e);
        }
    }

    long size() {
        return size;
    }

    byte getByte(long at) {
        return chunk(at).get(index(at));
    }

    int getInt(long at) {
        return chunk(at).getInt(index(at));
    }

    void setInt(long at, int value) {
        chunk(at).putInt(index(at), value);
    }

    long getLong(long at) {
        return chunk(at).getLong(index(at));
    }

    void setLong(long at, long value) {
        chunk(at).putLong(index(at), value);
    }

    void read(long at, byte[] target) {
        chunk(at).get(index(at), target);
    }

    void write(long at, byte[] source) {
        chunk(at).put(index(at), source);
    }

    long getVolatile(long at) {
        return (long) LONG.getVolatile(chunk(at), index(at));
    }

    boolean compareAndSet(long at, long expected, long value) {
        return LONG.compareAndSet(chunk(at), index(at), expected, value);
    }

    long getAndAdd(long at, long delta) {
        return (long) LONG.getAndAdd(chunk(at), index(at), delta);
    }

    private ByteBuffer chunk(long at) {
        return chunks[(int) (at >>> CHUNK_SHIFT)];
    }

    private static int index(long at) {
        return (int) at & (CHUNK_BYTES - 1);
    }

    @Override
    public void close() {
        try {
            arena.close();
        } catch (Exception e) {
            throw new IllegalStateException("cannot free native memory", e);
        }
    }
}
