package io.flaredb.it.history.file;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.it.history.HistoryBuilder;
import io.flaredb.it.history.Operation;
import io.flaredb.it.history.checker.CheckLimits;
import io.flaredb.it.history.checker.CheckReport.Verdict;
import io.flaredb.it.history.model.CasRegister;
import io.flaredb.it.history.model.RawRegister;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class HistoryFileTest {
    @TempDir Path directory;

    private Path file = Path.of("");

    @BeforeEach
    void createPath() {
        file = directory.resolve("history");
    }

    @Test
    void roundTripsCasHistory() throws IOException {
        List<Operation<CasRegister.Input, CasRegister.Output>> history =
                new HistoryBuilder<CasRegister.Input, CasRegister.Output>()
                        .then(
                                new CasRegister.Input.Delete(3),
                                new CasRegister.Output.Conflict(0, Optional.empty()))
                        .then(new CasRegister.Input.Put(0, ""), new CasRegister.Output.Swapped(-1L))
                        .then(
                                new CasRegister.Input.Put(1, "a : b\n= 100%"),
                                new CasRegister.Output.Conflict(-1L, Optional.of("")))
                        .then(new CasRegister.Input.Get(), new CasRegister.Output.Found(-1L, ""))
                        .then(new CasRegister.Input.Put(-1L, "b"), new CasRegister.Output.At(-1L))
                        .unknown(new CasRegister.Input.Delete(-1L))
                        .unknown(new CasRegister.Input.Overwrite("c"))
                        .unknown(new CasRegister.Input.RangeDelete())
                        .then(new CasRegister.Input.Get(), new CasRegister.Output.Absent())
                        .history();

        HistoryFile.versioned().write(file, history);

        assertThat(HistoryFile.versioned().read(file)).isEqualTo(history);
        assertThat(HistoryFile.check(file, CheckLimits.DEFAULT).verdict())
                .isEqualTo(Verdict.LINEARIZABLE);
    }

    @Test
    void roundTripsRawHistory() throws IOException {
        List<Operation<RawRegister.Input, RawRegister.Output>> history =
                new HistoryBuilder<RawRegister.Input, RawRegister.Output>()
                        .then(new RawRegister.Input.Put("-"), new RawRegister.Output.Done())
                        .unknown(new RawRegister.Input.Put("b"))
                        .then(new RawRegister.Input.Delete(), new RawRegister.Output.Done())
                        .then(
                                new RawRegister.Input.Get(),
                                new RawRegister.Output.Found(Optional.of("-")))
                        .then(
                                new RawRegister.Input.Get(),
                                new RawRegister.Output.Found(Optional.empty()))
                        .history();

        HistoryFile.raw().write(file, history);

        assertThat(HistoryFile.raw().read(file)).isEqualTo(history);
        assertThat(HistoryFile.check(file, CheckLimits.DEFAULT).verdict())
                .isEqualTo(Verdict.VIOLATION);
    }

    @Test
    void rejectsTruncatedFile() throws IOException {
        Files.writeString(file, "flaredb-history 1 raw\n0 1 2 =k put =a : done\n");

        assertThatThrownBy(() -> HistoryFile.check(file, CheckLimits.DEFAULT))
                .isInstanceOf(IOException.class)
                .hasMessageContaining("truncated");
    }

    @Test
    void rejectsDataAfterEndLine() throws IOException {
        Files.writeString(
                file,
                "flaredb-history 1 raw\n0 1 2 =k put =a : done\nend 1\n0 3 4 =k get : found -\n");

        assertThatThrownBy(() -> HistoryFile.check(file, CheckLimits.DEFAULT))
                .isInstanceOf(IOException.class)
                .hasMessageContaining("after its end");
    }

    @Test
    void rejectsMalformedFile() throws IOException {
        Files.writeString(file, "hello\n");
        assertThatThrownBy(() -> HistoryFile.check(file, CheckLimits.DEFAULT))
                .isInstanceOf(IOException.class)
                .hasMessageContaining("hello");

        for (String malformed :
                List.of(
                        "0 1 2 =k put =a : swapped 3",
                        "0 1 2 =k put =a",
                        "0 1 - =k put =a : done",
                        "0 2 1 =k put =a : done",
                        "0 1 2 =k : done",
                        "0 1",
                        "")) {
            Files.writeString(file, "flaredb-history 1 raw\n" + malformed + "\nend 1\n");
            assertThatThrownBy(() -> HistoryFile.check(file, CheckLimits.DEFAULT))
                    .as(malformed)
                    .isInstanceOf(IOException.class)
                    .hasMessageContaining("operation 1");
        }
    }
}
