package io.flaredb.it.history.model;

import java.util.Optional;
import java.util.Set;

/**
 * Model of a raw key, where the last write wins. The state is the value, or empty if the key is
 * absent.
 */
public final class RawRegister
        implements Model<Optional<String>, RawRegister.Input, RawRegister.Output> {

    /** A request. */
    public sealed interface Input {
        record Get() implements Input {}

        record Put(String value) implements Input {}

        record Delete() implements Input {}
    }

    /** A response. */
    public sealed interface Output {
        /**
         * The response to a get.
         *
         * @param value empty if the key is absent
         */
        record Found(Optional<String> value) implements Output {}

        /** The response to a put or delete. */
        record Done() implements Output {}
    }

    @Override
    public Optional<String> initial() {
        return Optional.empty();
    }

    @Override
    public Optional<Optional<String>> step(Optional<String> state, Input input, Output output) {
        return switch (output) {
            case Output.Found(Optional<String> value) ->
                    input instanceof Input.Get && value.equals(state)
                            ? Optional.of(state)
                            : Optional.empty();
            case Output.Done done -> effect(state, input);
        };
    }

    @Override
    public Optional<Optional<String>> effect(Optional<String> state, Input input) {
        return switch (input) {
            case Input.Get get -> Optional.empty();
            case Input.Put(String value) -> Optional.of(Optional.of(value));
            case Input.Delete delete -> Optional.of(Optional.empty());
        };
    }

    @Override
    public boolean isReadOnly(Input input, Output output) {
        return input instanceof Input.Get;
    }

    @Override
    public boolean isUnobservedWrite(Input input, Set<Output> outputs) {
        return effect(initial(), input)
                .filter(after -> !outputs.contains(new Output.Found(after)))
                .isPresent();
    }
}
