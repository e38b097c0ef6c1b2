package io.flaredb.application;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.FlareDb;
import io.flaredb.client.typed.Codec;
import io.flaredb.junit.WithFlareDb;
import org.junit.jupiter.api.RepeatedTest;

@WithFlareDb
class PlainTest {
    @RepeatedTest(2)
    void startsWithAnEmptyStore(FlareDb db) {
        assertThat(db.typed("stock/", Codec.LONG).increment("apples", 1).value()).isEqualTo(1);
    }
}
