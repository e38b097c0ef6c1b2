package io.flaredb.kv.restore;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.command.RestoreStep;
import io.flaredb.kv.transaction.BlockedException;
import java.util.List;
import org.junit.jupiter.api.Test;

class RestoreExecutorTest extends StateMachineFixture {
    private static final RestoreStep CLOSE = new RestoreStep.Close(99, 0);
    private static final RestoreStep BEGIN = new RestoreStep.Begin(1_000);
    private static final RestoreStep OPEN = new RestoreStep.Open();
    private static final RestoreStep CANCEL = new RestoreStep.Cancel();

    @Test
    void blocksWritesUntilOpenedAlsoAfterARestart() {
        run(1, CLOSE);
        assertThatThrownBy(() -> swap("a", 0, "x")).isInstanceOf(BlockedException.class);
        run(1, BEGIN, load("a"), CANCEL);
        reopen();
        assertThatThrownBy(() -> swap("a", 7, "x")).isInstanceOf(BlockedException.class);
        run(1, OPEN);

        assertThat(swap("a", 7, "x")).isEqualTo(new CommandResult.Swapped(1_001));
    }

    @Test
    void delayedStepsChangeNothing() {
        run(1, CLOSE, BEGIN, load("old"));
        run(2, CLOSE, BEGIN, load("a"), CLOSE, BEGIN);
        run(1, CLOSE, BEGIN, load("old"), OPEN);
        assertThat(RestorePhase.of(engine.applyState(REGION))).isEqualTo(RestorePhase.LOADING);
        run(2, OPEN);
        swap("a", 7, "later");

        run(1, CLOSE, BEGIN, load("a"), CANCEL);
        run(2, CLOSE, BEGIN, load("a"), CANCEL);
        run(3, CLOSE); // has not seen that attempt 2 is committed

        assertThat(swap("a", 0, "")).isEqualTo(conflict(1_002, "later"));
        assertThat(engine.getVersioned(utf8("old"))).isNull();
        assertThat(engine.get(utf8("old"))).isNull();
    }

    @Test
    void cancellingKeepsTheDataAndTheVersions() {
        swap("a", 0, "x");
        run(1, CLOSE);
        run(2, CLOSE, CANCEL, CLOSE, BEGIN);

        assertThat(swap("a", 1, "y")).isEqualTo(new CommandResult.Swapped(2));
    }

    private static RestoreStep load(String key) {
        return new RestoreStep.Load(
                List.of(
                        new RestoreStep.Entry(utf8(key), 0, 0, utf8("raw")),
                        new RestoreStep.Entry(utf8(key), 7, 5_000, utf8("cas"))));
    }

    private void run(long attempt, RestoreStep... steps) {
        for (RestoreStep step : steps) {
            RaftCommand.Write entry = new RaftCommand.Write(new Command.Restore(attempt, step));
            assertThat(RaftCommandCodec.decode(RaftCommandCodec.encode(entry))).isEqualTo(entry);
            apply(entry.command());
        }
    }
}
