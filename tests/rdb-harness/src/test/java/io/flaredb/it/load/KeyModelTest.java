package io.flaredb.it.load;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.VersionedValue;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Tests that the load's models accept valid responses and detect invalid ones. */
class KeyModelTest {
    private static final Bytes A = Bytes.utf8("a");
    private static final Bytes B = Bytes.utf8("b");
    private static final Bytes C = Bytes.utf8("c");

    private final RawKeyModel raw = new RawKeyModel();
    private final CasKeyModel cas = new CasKeyModel();

    @Test
    void rawModelDetectsLostPutAndLostDelete() {
        raw.acknowledged(Optional.of(A));
        raw.acknowledged(Optional.of(B));
        assertThat(raw.allows(Optional.of(B))).isTrue();
        assertThat(raw.allows(Optional.of(A))).isFalse();
        assertThat(raw.allows(Optional.empty())).isFalse();

        raw.acknowledged(Optional.empty());
        assertThat(raw.allows(Optional.of(B))).isFalse();
    }

    @Test
    void rawModelAllowsUnknownWritesAfterTheLastAcknowledgedWrite() {
        raw.unknown(Optional.of(A));
        raw.acknowledged(Optional.of(B));
        raw.unknown(Optional.of(C));
        raw.unknown(Optional.empty());

        assertThat(raw.allows(Optional.of(B))).isTrue();
        assertThat(raw.allows(Optional.of(C))).isTrue();
        assertThat(raw.allows(Optional.empty())).isTrue();
        assertThat(raw.allows(Optional.of(A))).isFalse();
    }

    @Test
    void casModelDetectsLostUpdate() {
        assertThat(cas.swapped(1, A)).isEmpty();
        assertThat(cas.swapped(2, B)).isEmpty();

        assertThat(cas.observe(state(2, B))).isEmpty();
        assertThat(cas.observe(state(1, A))).isPresent();
    }

    @Test
    void casModelDetectsLostDelete() {
        assertThat(cas.swapped(1, A)).isEmpty();
        cas.deleted();

        assertThat(cas.observe(state(1, A))).isPresent();
    }

    @Test
    void casModelDetectsReusedVersion() {
        assertThat(cas.swapped(5, A)).isEmpty();
        cas.deleted();

        assertThat(cas.swapped(5, B)).isPresent();
    }

    @Test
    void casModelDetectsSkippedVersion() {
        assertThat(cas.swapped(1, A)).isEmpty();

        assertThat(cas.swapped(3, B)).isPresent();
    }

    @Test
    void casModelDetectsDifferentValueWithSameVersion() {
        assertThat(cas.swapped(1, A)).isEmpty();

        assertThat(cas.observe(state(1, B))).isPresent();
    }

    @Test
    void casModelAllowsBothOutcomesOfUnknownUpdate() {
        assertThat(cas.swapped(1, A)).isEmpty();
        cas.unknownPut(B);

        assertThat(cas.observe(state(1, A))).isEmpty();
        assertThat(cas.observe(state(2, B))).isEmpty();
        assertThat(cas.observe(state(1, A))).as("version decreased").isPresent();
    }

    @Test
    void casModelAllowsUnknownDeleteAndUnknownCreate() {
        assertThat(cas.swapped(1, A)).isEmpty();
        cas.unknownDelete();
        assertThat(cas.observe(Optional.empty())).isEmpty();
        cas.unknownPut(B);
        assertThat(cas.observe(state(7, B))).isEmpty();
    }

    @Test
    void casModelDetectsUnknownCreateThatReusesAVersion() {
        assertThat(cas.swapped(3, A)).isEmpty();
        cas.deleted();
        cas.unknownPut(B);

        assertThat(cas.observe(state(3, B))).isPresent();
    }

    @Test
    void casModelDetectsConflictWithTheExpectedVersion() {
        assertThat(cas.swapped(1, A)).isEmpty();

        assertThat(cas.conflict(2)).isEmpty();
        assertThat(cas.conflict(1)).isPresent();
    }

    @Test
    void sharedCounterDetectsDuplicateVersion() {
        LoadReport report = new LoadReport();
        SharedCounter counter = new SharedCounter(report);
        counter.recordIncrement(1);
        counter.recordIncrement(2);
        assertThat(report.violations()).isEmpty();

        counter.recordIncrement(2);
        assertThat(report.violations()).hasSize(1);
    }

    private static Optional<VersionedValue> state(long version, Bytes value) {
        return Optional.of(new VersionedValue(version, value));
    }
}
