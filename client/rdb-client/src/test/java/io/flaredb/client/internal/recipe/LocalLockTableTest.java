package io.flaredb.client.internal.recipe;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.client.FlareDb;
import io.flaredb.client.RequestRejectedException;
import org.junit.jupiter.api.Test;

class LocalLockTableTest {
    @Test
    void retainsNothingAfterAFailedAttempt() {
        FlareDb closed = FlareDb.connect("127.0.0.1:1");
        closed.close();
        LocalLockTable table = new LocalLockTable();
        var lock = new ThreadOwnedLock("a", closed.recipes().lock("a"), table);

        assertThatThrownBy(lock::tryLock).isInstanceOf(RequestRejectedException.class);

        assertThat(table.size()).isZero();
    }
}
