package io.flaredb.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.client.UnavailableException;
import java.io.IOException;
import java.io.InputStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import software.amazon.awssdk.core.ResponseInputStream;
import software.amazon.awssdk.retries.api.BackoffStrategy;
import software.amazon.awssdk.services.s3.model.GetObjectResponse;

class ResumingDownloadTest {
    @Test
    void retriesABodyThatBreaksOffForHalfAMinute() throws IOException {
        List<Duration> delays = new ArrayList<>();
        BackoffStrategy recorded =
                attempt -> {
                    delays.add(RetryRules.BACKOFF.computeDelay(attempt));
                    return Duration.ZERO;
                };
        GetObjectResponse response = GetObjectResponse.builder().contentLength(1L).build();

        try (InputStream download =
                new ResumingDownload(
                        "s3://bucket/data",
                        recorded,
                        _ -> new ResponseInputStream<>(response, InputStream.nullInputStream()))) {
            assertThatThrownBy(download::read).isInstanceOf(UnavailableException.class);
        }
        assertThat(delays.stream().reduce(Duration.ZERO, Duration::plus))
                .isBetween(Duration.ofSeconds(30), Duration.ofSeconds(35));
    }
}
