package io.flaredb.storage.rocks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.Test;
import org.rocksdb.RocksDBException;
import org.rocksdb.Status;

/** Uses a fake clock that advances by more than the stall timeout on every read. */
class WriteStallRetryTest {
    private final AtomicLong now = new AtomicLong();
    private final AtomicInteger attempts = new AtomicInteger();

    private WriteStallRetry withErrors(int backgroundErrors) {
        return with(() -> backgroundErrors, true);
    }

    private WriteStallRetry with(LongSupplier backgroundErrors, boolean hasSpace) {
        return new WriteStallRetry(
                backgroundErrors,
                () -> hasSpace,
                () -> now.getAndAdd(2 * WriteStallRetry.STALL_TIMEOUT_NANOS));
    }

    private void failUntilAttempt(int last, Status.Code code) throws RocksDBException {
        if (attempts.incrementAndGet() < last) {
            throw new RocksDBException(new Status(code, Status.SubCode.None, "no"));
        }
    }

    @Test
    void retriesIndefinitelyWithoutBackgroundErrors() throws Exception {
        withErrors(0).retry(() -> failUntilAttempt(5, Status.Code.Incomplete));
        assertThat(attempts).hasValue(5);
    }

    @Test
    void retriesIndefinitelyAfterOldBackgroundError() throws Exception {
        withErrors(1).retry(() -> failUntilAttempt(5, Status.Code.Incomplete));
        assertThat(attempts).hasValue(5);
    }

    @Test
    void timesOutAfterNewBackgroundError() {
        AtomicInteger errors = new AtomicInteger(1);
        WriteStallRetry growing = with(errors::getAndIncrement, true);
        assertThatThrownBy(() -> growing.retry(() -> failUntilAttempt(5, Status.Code.Incomplete)))
                .isInstanceOf(RocksDBException.class);
        assertThat(attempts).hasValue(1);
    }

    @Test
    void timesOutAfterBackgroundErrorOnFullDisk() {
        WriteStallRetry full = with(() -> 1, false);
        assertThatThrownBy(() -> full.retry(() -> failUntilAttempt(5, Status.Code.Incomplete)))
                .isInstanceOf(RocksDBException.class);
        assertThat(attempts).hasValue(1);
    }

    @Test
    void doesNotRetryIoError() {
        assertThatThrownBy(
                        () -> withErrors(0).retry(() -> failUntilAttempt(5, Status.Code.IOError)))
                .isInstanceOf(RocksDBException.class);
        assertThat(attempts).hasValue(1);
    }
}
