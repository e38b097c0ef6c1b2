package io.flaredb.s3;

import io.flaredb.client.UnavailableException;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.util.concurrent.locks.LockSupport;
import software.amazon.awssdk.core.ResponseInputStream;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.retries.api.BackoffStrategy;
import software.amazon.awssdk.services.s3.model.GetObjectResponse;

/**
 * Reads an object, and continues with a range request if the connection fails. The SDK retries only
 * until a response begins, and servers close a connection whose reader pauses. Not thread-safe.
 */
final class ResumingDownload extends InputStream {
    /** Requests the object from an offset to its end. */
    interface Source {
        ResponseInputStream<GetObjectResponse> from(long offset) throws IOException;
    }

    private final String url;
    private final BackoffStrategy backoff;
    private final Source source;
    private final long sizeBytes;
    private ResponseInputStream<GetObjectResponse> body;
    private long offset;

    ResumingDownload(String url, BackoffStrategy backoff, Source source) throws IOException {
        this.url = url;
        this.backoff = backoff;
        this.source = source;
        this.body = source.from(0);
        Long length = body.response().contentLength();
        this.sizeBytes = length == null ? -1 : length; // a proxy may send chunks instead
    }

    @Override
    public int read() throws IOException {
        byte[] one = new byte[1];
        return read(one, 0, 1) < 0 ? -1 : one[0] & 0xff;
    }

    @Override
    public int read(byte[] buffer, int start, int length) throws IOException {
        if (offset == sizeBytes) {
            return -1;
        }
        for (int attempt = 1; ; attempt++) {
            try {
                int count = body.read(buffer, start, length);
                if (count < 0 && offset < sizeBytes) {
                    throw new EOFException("the server closed the connection");
                }
                offset += Math.max(count, 0);
                return count;
            } catch (IOException | SdkException e) {
                if (attempt > RetryRules.DEFAULT_ATTEMPTS) {
                    throw new UnavailableException(
                            "cannot read %s: %s".formatted(url, e.getMessage()), e);
                }
                body.abort();
                waitBefore(attempt);
                body = source.from(offset);
            }
        }
    }

    /** The first attempt to continue has no delay. */
    private void waitBefore(int attempt) throws InterruptedIOException {
        LockSupport.parkNanos(backoff.computeDelay(attempt).toNanos());
        if (Thread.currentThread().isInterrupted()) {
            throw new InterruptedIOException("interrupted while reading " + url);
        }
    }

    @Override
    public void close() throws IOException {
        if (offset == sizeBytes) {
            body.close();
        } else {
            body.abort(); // closing could download the rest
        }
    }
}
