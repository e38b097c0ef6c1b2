package io.flaredb.etcd.service;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.rpc.auth.CallerIdentity;
import io.grpc.Deadline;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class CompositeCallTest {
    @Test
    void requestsHaveTheDeadlineOfTheCallButCanStillCleanUpAfterIt() {
        assertThat(withHoursLeft(2).remainingTime()).isGreaterThan(Duration.ofHours(1));
        assertThat(withHoursLeft(-1).remainingTime()).hasSeconds(5);
    }

    private static CompositeCall withHoursLeft(int hours) {
        return new CompositeCall(
                CallerIdentity.NODE,
                "EtcdLock",
                Deadline.after(hours, TimeUnit.HOURS),
                () -> false);
    }
}
