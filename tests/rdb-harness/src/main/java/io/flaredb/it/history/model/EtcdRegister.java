package io.flaredb.it.history.model;

import java.util.Optional;

/**
 * Model of the register in Jepsen's etcd test: an integer without a version, with compare-and-swap
 * by value. The state is the value, or empty if the key is absent.
 */
public final class EtcdRegister
        implements Model<Optional<Integer>, EtcdRegister.Input, EtcdRegister.Output> {

    /** A request. */
    public sealed interface Input {
        record Read() implements Input {}

        record Write(int value) implements Input {}

        /** Writes {@code value} if the register holds {@code expected}. */
        record Swap(int expected, int value) implements Input {}
    }

    /** A response. */
    public sealed interface Output {
        record Found(Optional<Integer> value) implements Output {}

        /** A write or compare-and-swap succeeded. */
        record Done() implements Output {}

        /** A compare-and-swap found a different value. */
        record Conflict() implements Output {}
    }

    @Override
    public Optional<Integer> initial() {
        return Optional.empty();
    }

    @Override
    public Optional<Optional<Integer>> step(Optional<Integer> state, Input input, Output output) {
        return switch (output) {
            case Output.Found(Optional<Integer> value) ->
                    input instanceof Input.Read && value.equals(state)
                            ? Optional.of(state)
                            : Optional.empty();
            case Output.Done done -> effect(state, input);
            case Output.Conflict refused ->
                    input instanceof Input.Swap && effect(state, input).isEmpty()
                            ? Optional.of(state)
                            : Optional.empty();
        };
    }

    @Override
    public boolean isReadOnly(Input input, Output output) {
        return input instanceof Input.Read || output instanceof Output.Conflict;
    }

    @Override
    public Optional<Optional<Integer>> effect(Optional<Integer> state, Input input) {
        return switch (input) {
            case Input.Read read -> Optional.empty();
            case Input.Write(int value) -> Optional.of(Optional.of(value));
            case Input.Swap(int expected, int value) ->
                    state.equals(Optional.of(expected))
                            ? Optional.of(Optional.of(value))
                            : Optional.empty();
        };
    }
}
