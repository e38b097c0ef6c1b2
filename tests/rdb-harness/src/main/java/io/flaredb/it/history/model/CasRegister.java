package io.flaredb.it.history.model;

import java.util.Optional;
import java.util.Set;

/**
 * Model of a CAS key.
 *
 * <p>A write to a key at version v produces v + 1. A create produces a version above every version
 * that the key ever had. The model accepts any such version, because it depends on deletes of other
 * keys in the region. If the outcome of a create is unknown, its version is unknown until a
 * response reveals it.
 */
public final class CasRegister
        implements Model<CasRegister.State, CasRegister.Input, CasRegister.Output> {

    /** A request. Versions are unsigned, and 0 means absent. */
    public sealed interface Input {
        record Get() implements Input {}

        record Put(long expectedVersion, String value) implements Input {}

        record Delete(long expectedVersion) implements Input {}

        /** An unconditional put. */
        record Overwrite(String value) implements Input {}

        /** A range delete that covers the key. */
        record RangeDelete() implements Input {}
    }

    /** A response. */
    public sealed interface Output {
        /** The response to a get of an existing key. */
        record Found(long version, String value) implements Output {}

        /** The response to a get of an absent key. */
        record Absent() implements Output {}

        /**
         * A write succeeded.
         *
         * @param version the new version; 0 after a delete
         */
        record Swapped(long version) implements Output {}

        /**
         * A put or delete found a different version and had no effect.
         *
         * @param version 0 if the key is absent
         * @param value empty if the key is absent
         */
        record Conflict(long version, Optional<String> value) implements Output {}

        /**
         * A batch reported the key's version without changing the key. The operation was a check,
         * or the batch had a conflict on any of its keys.
         *
         * @param version 0 if the key is absent
         */
        record At(long version) implements Output {}
    }

    /** The state of a key, as far as the responses reveal it. */
    public sealed interface State {
        /**
         * The key is absent, and {@code highest} is a lower bound of the highest version it ever
         * had.
         */
        record Absent(long highest) implements State {}

        /** The key exists at a known version, which is the highest it ever had. */
        record Present(long version, String value) implements State {}

        /** The key exists at an unknown version above {@code highest}. */
        record Created(long highest, String value) implements State {}
    }

    @Override
    public State initial() {
        return new State.Absent(0);
    }

    @Override
    public Optional<State> step(State state, Input input, Output output) {
        return switch (input) {
            case Input.Get get -> get(state, output);
            case Input.Put put -> write(state, put.expectedVersion(), Optional.of(put), output);
            case Input.Delete delete ->
                    write(state, delete.expectedVersion(), Optional.empty(), output);
            case Input.Overwrite(String value) ->
                    output instanceof Output.Swapped(long version)
                            ? present(overwrite(state, value), version, value)
                            : Optional.empty();
            case Input.RangeDelete _ ->
                    output.equals(new Output.Swapped(0))
                            ? Optional.of(rangeDelete(state))
                            : Optional.empty();
        };
    }

    private static Optional<State> get(State state, Output output) {
        return switch (output) {
            case Output.Absent absent -> onlyAbsent(state);
            case Output.Found(long version, String value) -> present(state, version, value);
            case Output.At(long version) -> at(state, version);
            case Output.Swapped swapped -> Optional.empty();
            case Output.Conflict conflict -> Optional.empty();
        };
    }

    /**
     * Steps a conditional write.
     *
     * @param put empty for a delete
     */
    private static Optional<State> write(
            State state, long expected, Optional<Input.Put> put, Output output) {
        return switch (output) {
            case Output.Swapped(long version) ->
                    put.map(Input.Put::value)
                            .map(value -> putTo(state, expected, value, version))
                            .orElseGet(() ->
                                    version == 0 ? delete(state, expected) : Optional.empty());
            case Output.Conflict(long version, Optional<String> value) ->
                    version == expected || value.isPresent() != (version != 0)
                            ? Optional.empty()
                            : value.map(found -> present(state, version, found))
                                    .orElseGet(() -> onlyAbsent(state));
            case Output.At(long version) -> at(state, version);
            case Output.Found found -> Optional.empty();
            case Output.Absent absent -> Optional.empty();
        };
    }

    private static Optional<State> putTo(State state, long expected, String value, long version) {
        boolean valid =
                expected == 0
                        ? state instanceof State.Absent(long highest) && isAbove(version, highest)
                        : isAt(state, expected) && version == expected + 1;
        return valid ? Optional.of(new State.Present(version, value)) : Optional.empty();
    }

    private static Optional<State> delete(State state, long expected) {
        if (expected == 0) {
            return onlyAbsent(state);
        }
        return isAt(state, expected) ? Optional.of(new State.Absent(expected)) : Optional.empty();
    }

    private static State overwrite(State state, String value) {
        return switch (state) {
            case State.Absent absent -> new State.Created(absent.highest(), value);
            case State.Present present -> new State.Present(present.version() + 1, value);
            case State.Created created -> new State.Created(created.highest() + 1, value);
        };
    }

    private static State rangeDelete(State state) {
        return switch (state) {
            case State.Absent absent -> absent;
            case State.Present present -> new State.Absent(present.version());
            case State.Created created -> new State.Absent(created.highest() + 1);
        };
    }

    @Override
    public Optional<State> effect(State state, Input input) {
        return switch (input) {
            case Input.Get get -> Optional.empty();
            case Input.Put(long expected, String value) -> {
                if (expected != 0) {
                    yield putTo(state, expected, value, expected + 1);
                }
                yield state instanceof State.Absent(long highest)
                        ? Optional.of(new State.Created(highest, value))
                        : Optional.empty();
            }
            case Input.Delete(long expected) ->
                    expected == 0 ? Optional.empty() : delete(state, expected);
            case Input.Overwrite(String value) -> Optional.of(overwrite(state, value));
            case Input.RangeDelete _ -> Optional.of(rangeDelete(state));
        };
    }

    @Override
    public boolean isReadOnly(Input input, Output output) {
        return input instanceof Input.Get
                || output instanceof Output.Conflict
                || output instanceof Output.At;
    }

    /**
     * A conditional write can take effect later only if its expected version still lies ahead. If
     * it expects the current version, it cannot have been placed yet, so it need not be tracked
     * either.
     */
    @Override
    public boolean mayStillHaveEffect(State state, Input input) {
        return switch (input) {
            case Input.Get get -> false;
            case Input.Put put -> isAhead(state, put.expectedVersion());
            case Input.Delete delete -> isAhead(state, delete.expectedVersion());
            case Input.Overwrite _ -> true;
            case Input.RangeDelete _ -> true;
        };
    }

    private static boolean isAhead(State state, long expected) {
        if (expected == 0) {
            return true;
        }
        return switch (state) {
            case State.Absent(long highest) -> isAbove(expected, highest);
            case State.Present(long version, String value) -> isAbove(expected, version);
            case State.Created(long highest, String value) -> isAbove(expected, highest);
        };
    }

    /** Creates of values that no read observed are equivalent, and so are such overwrites. */
    @Override
    public Object equivalenceClass(Input input, Set<Output> outputs) {
        return switch (input) {
            case Input.Put(long expected, String value)
                    when expected == 0 && isUnobserved(value, outputs) ->
                    "unobserved create";
            case Input.Overwrite(String value) when isUnobserved(value, outputs) ->
                    "unobserved overwrite";
            case Input.Put _ -> input;
            case Input.Overwrite _ -> input;
            case Input.Get _ -> input;
            case Input.Delete _ -> input;
            case Input.RangeDelete _ -> input;
        };
    }

    private static boolean isUnobserved(String value, Set<Output> outputs) {
        return outputs.stream().noneMatch(output -> reveals(output, value));
    }

    private static boolean reveals(Output output, String value) {
        return switch (output) {
            case Output.Found found -> found.value().equals(value);
            case Output.Conflict conflict -> conflict.value().equals(Optional.of(value));
            case Output.Absent absent -> false;
            case Output.Swapped swapped -> false;
            case Output.At at -> false;
        };
    }

    private static Optional<State> onlyAbsent(State state) {
        return state instanceof State.Absent ? Optional.of(state) : Optional.empty();
    }

    /** Returns the state after a response revealed this version and value, if that is possible. */
    private static Optional<State> present(State state, long version, String value) {
        boolean possible =
                switch (state) {
                    case State.Absent absent -> false;
                    case State.Present(long at, String held) -> at == version && held.equals(value);
                    case State.Created(long highest, String held) ->
                            isAbove(version, highest) && held.equals(value);
                };
        return possible ? Optional.of(new State.Present(version, value)) : Optional.empty();
    }

    /** Returns the state after a response revealed this version, if that is possible. */
    private static Optional<State> at(State state, long version) {
        if (version == 0) {
            return onlyAbsent(state);
        }
        return switch (state) {
            case State.Absent absent -> Optional.empty();
            case State.Present(long held, String value) -> present(state, version, value);
            case State.Created(long highest, String value) -> present(state, version, value);
        };
    }

    /** Returns whether the key can be at this non-zero version. */
    private static boolean isAt(State state, long version) {
        return switch (state) {
            case State.Absent absent -> false;
            case State.Present present -> present.version() == version;
            case State.Created created -> isAbove(version, created.highest());
        };
    }

    private static boolean isAbove(long version, long highest) {
        return Long.compareUnsigned(version, highest) > 0;
    }
}
