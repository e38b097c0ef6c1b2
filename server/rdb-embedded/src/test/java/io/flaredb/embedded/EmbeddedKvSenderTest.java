package io.flaredb.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.EmbeddedOptions;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RawGetRequest;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class EmbeddedKvSenderTest {
    @TempDir Path dir;

    /** Every backoff ends on the timer thread, which a slow disk must not block. */
    @Test
    void readsOnCallingThreadAndRetriesOnReadThread() {
        List<Thread> threads = new CopyOnWriteArrayList<>();
        Bytes key = Bytes.utf8("k");
        try (Timer timer = new Timer("test-timer");
                Backend backend =
                        new EmbeddedFlareDb().open(dir, EmbeddedOptions.defaults(), timer)) {
            backend.kv()
                    .forBlockingCallers()
                    .read(
                            KvMethod.RAW_GET,
                            key,
                            region ->
                                    RawGetRequest.newBuilder()
                                            .setContext(region.context())
                                            .setKey(KvMessageMapper.toProto(key))
                                            .build(),
                            (region, response) -> {
                                threads.add(Thread.currentThread());
                                if (threads.size() == 1) {
                                    throw new RetryableException("busy");
                                }
                                return response;
                            },
                            Deadline.after(Duration.ofSeconds(30)))
                    .join();
        }

        assertThat(threads).hasSize(2).first().isSameAs(Thread.currentThread());
        assertThat(threads.getLast().getName()).startsWith("read-");
    }
}
