package io.flaredb.it.history.checker;

import io.flaredb.it.history.Operation;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Generates a history by interleaving the calls, effects and returns of several clients of one
 * register at random. Some operations get an unknown outcome; they take effect much later or never.
 */
final class HistoryGenerator<S, I, O> {
    private final class Pending {
        final int client;
        final long calledAt;
        final I input;
        @Nullable O output; // null until the operation takes effect

        Pending(int client, long calledAt, I input) {
            this.client = client;
            this.calledAt = calledAt;
            this.input = input;
        }
    }

    private final ReferenceRegister<S, I, O> register;
    private final Function<S, I> inputs;
    private final Random random;
    private final int unknownPercent;
    private final List<Operation<I, O>> history = new ArrayList<>();
    private final List<Pending> delayed = new ArrayList<>(); // unknown outcome, effect pending
    private S state;
    private long time;

    /**
     * Creates a generator.
     *
     * @param inputs returns a random request for the register's current state
     */
    HistoryGenerator(
            ReferenceRegister<S, I, O> register,
            Function<S, I> inputs,
            Random random,
            int unknownPercent) {
        this.register = register;
        this.inputs = inputs;
        this.random = random;
        this.unknownPercent = unknownPercent;
        this.state = register.initial();
    }

    /** Returns a linearizable single-key history, ordered by return time. */
    List<Operation<I, O>> record(int clients, int operations) {
        List<Optional<Pending>> busy = new ArrayList<>();
        for (int client = 0; client < clients; client++) {
            busy.add(Optional.empty());
        }
        while (history.size() < operations) {
            int client = random.nextInt(clients);
            busy.set(client, advance(client, busy.get(client)));
            if (!delayed.isEmpty() && random.nextInt(8) == 0) {
                takeEffect(delayed.remove(random.nextInt(delayed.size())));
            }
        }
        busy.forEach(open -> open.ifPresent(this::recordUnknown));
        return List.copyOf(history);
    }

    private Optional<Pending> advance(int client, Optional<Pending> current) {
        if (current.isEmpty()) {
            return Optional.of(new Pending(client, ++time, inputs.apply(state)));
        }
        Pending pending = current.get();
        if (pending.output != null) {
            history.add(
                    Operation.returned(
                            client,
                            "key",
                            pending.calledAt,
                            ++time,
                            pending.input,
                            pending.output));
            return Optional.empty();
        }
        if (random.nextInt(100) < unknownPercent) {
            recordUnknown(pending);
            if (random.nextBoolean()) {
                delayed.add(pending);
            }
            return Optional.empty();
        }
        takeEffect(pending);
        if (random.nextInt(100) < unknownPercent) {
            recordUnknown(pending);
            return Optional.empty();
        }
        return current;
    }

    private void takeEffect(Pending pending) {
        List<ReferenceRegister.Transition<S, O>> ways = register.transitions(state, pending.input);
        ReferenceRegister.Transition<S, O> transition = ways.get(random.nextInt(ways.size()));
        state = transition.after();
        pending.output = transition.output();
    }

    private void recordUnknown(Pending pending) {
        history.add(Operation.unknown(pending.client, "key", pending.calledAt, pending.input));
    }
}
