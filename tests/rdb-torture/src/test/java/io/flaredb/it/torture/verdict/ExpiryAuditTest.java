package io.flaredb.it.torture.verdict;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.it.torture.verdict.ExpiryAudit.Lifetime;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class ExpiryAuditTest {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final Duration TTL = Duration.ofNanos(100);

    private final ProblemLog problems = new ProblemLog();
    private final ExpiryAudit audit = new ExpiryAudit(problems);
    private final Lifetime lifetime = Lifetime.of(10, TTL);

    private void assertProblem(String start) {
        audit.check();
        assertThat(problems.all()).singleElement().asString().startsWith(start);
    }

    @Test
    void acceptsPunctualAndLateExpiry() {
        audit.recordWrite(KEY, 1, lifetime);
        audit.recordExpired(KEY, 1, 110);
        audit.recordWrite(KEY, 2, Lifetime.of(200, TTL));
        audit.recordPresent(KEY, 2, 900);
        audit.recordExpired(KEY, 2, 901);
        audit.recordExpired(KEY, 3, 0); // the outcome of its write is unknown
        audit.check();

        assertThat(problems.all()).isEmpty();
        assertThat(audit.expirations()).isEqualTo(3);
    }

    @Test
    void detectsEarlyExpiryThatIsReportedBeforeTheWriteReturns() {
        audit.recordExpired(KEY, 1, 109);
        audit.recordWrite(KEY, 1, lifetime);
        audit.recordExpired(KEY, 1, 500);

        assertProblem("EARLY_EXPIRY: version 1 of \"k\"");
    }

    @Test
    void detectsExpiryAfterTheTtlWasCleared() {
        audit.recordWrite(KEY, 1, lifetime);
        audit.recordWrite(KEY, 2, Lifetime.unlimited());
        audit.recordExpired(KEY, 2, 500);

        assertProblem("EARLY_EXPIRY: version 2 of \"k\" expired although it has no expiry");
    }

    @Test
    void detectsRenewalOfLeaseWhoseKeyHasExpired() {
        audit.recordWrite(KEY, 1, lifetime);
        audit.recordExpired(KEY, 1, 120);
        lifetime.recordRenewal(130, TTL);

        assertProblem("EARLY_EXPIRY");
    }

    @Test
    void detectsLeaseThatEndedEarly() {
        audit.recordLeaseEnded("7", lifetime, 50);

        assertProblem("EARLY_EXPIRY: lease 7");
    }

    @Test
    void revocationExcusesOnlyLaterEnds() {
        lifetime.recordRevocationStart(50);
        audit.recordLeaseEnded("later", lifetime, 51);
        audit.recordLeaseEnded("earlier", lifetime, 49);

        assertProblem("EARLY_EXPIRY: lease earlier");
    }

    @Test
    void detectsKeyThatSurvivesRevocation() {
        audit.recordWrite(KEY, 1, lifetime);
        lifetime.recordRevocationStart(50);
        lifetime.recordRevocationEnd(60);
        audit.recordPresent(KEY, 1, 61);

        assertProblem("NOT_EXPIRED");
    }

    @Test
    void detectsKeyThatReturnsAfterExpiry() {
        audit.recordWrite(KEY, 1, lifetime);
        audit.recordExpired(KEY, 1, 120);
        audit.recordPresent(KEY, 1, 121);

        assertProblem("NOT_EXPIRED");
    }

    @Test
    void detectsReuseOfExpiredVersion() {
        audit.recordWrite(KEY, 1, lifetime);
        audit.recordWrite(KEY, 1, lifetime);

        assertProblem("REUSED_VERSION");
    }
}
