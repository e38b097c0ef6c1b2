package io.flaredb.it.history.checker;

import io.flaredb.it.history.model.RawRegister.Input;
import io.flaredb.it.history.model.RawRegister.Output;
import java.util.List;
import java.util.Optional;

/** Reference implementation of a raw key. */
record PlainRawRegister() implements ReferenceRegister<Optional<String>, Input, Output> {
    @Override
    public Optional<String> initial() {
        return Optional.empty();
    }

    @Override
    public List<Transition<Optional<String>, Output>> transitions(
            Optional<String> value, Input input) {
        return List.of(
                switch (input) {
                    case Input.Get get -> new Transition<>(value, new Output.Found(value));
                    case Input.Put put ->
                            new Transition<>(Optional.of(put.value()), new Output.Done());
                    case Input.Delete delete ->
                            new Transition<>(Optional.empty(), new Output.Done());
                });
    }
}
