package io.flaredb.it.torture.workload;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.verdict.ProblemLog.Kind;
import io.flaredb.it.torture.workload.StaticDataSet.Item;
import java.util.List;
import org.junit.jupiter.api.Test;

class StaticDataSetTest {
    private static final Item A = item("a", "1");
    private static final Item B = item("b", "2");
    private static final Item C = item("c", "3");

    private final ProblemLog problems = new ProblemLog();

    @Test
    void acceptsUnchangedData() {
        reads(A, B, C);

        assertThat(problems.all()).isEmpty();
    }

    @Test
    void detectsMissingKey() {
        reads(A, C);

        assertThat(problems.count(Kind.LOST)).isEqualTo(1);
        assertThat(problems.count(Kind.VIOLATION)).isZero();
    }

    @Test
    void detectsChangedValue() {
        reads(A, item("b", "1"), C);

        assertThat(problems.count(Kind.VIOLATION)).isEqualTo(1);
    }

    @Test
    void detectsDuplicateKey() {
        reads(A, B, B, C);

        assertThat(problems.count(Kind.VIOLATION)).isEqualTo(1);
    }

    @Test
    void detectsWrongOrder() {
        reads(B, A, C);

        assertThat(problems.count(Kind.VIOLATION)).isEqualTo(1);
    }

    @Test
    void detectsUnexpectedKey() {
        reads(A, B, C, item("d", "4"));

        assertThat(problems.count(Kind.VIOLATION)).isEqualTo(1);
    }

    private void reads(Item... found) {
        StaticDataSet.compare(List.of(A, B, C), List.of(found), problems);
    }

    private static Item item(String key, String value) {
        return new Item(Bytes.utf8(key), Bytes.utf8(value));
    }
}
